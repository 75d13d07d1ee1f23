// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/gemm_pass.hpp"

#include "kernels/compute/gemm_elements.hpp"
#include "kernels/compute/openblas.hpp"

#include <algorithm>

namespace mergewise {
namespace {

void run_gemm(const GemmCall& gemm, const float* inputs, float* outputs) {
  const auto order = [](const Operand& operand) {
    return operand.transposed ? CblasTrans : CblasNoTrans;
  };
  for (std::int64_t done = 0; done < gemm.count; ++done) {
    const std::int64_t i = done % gemm.stored();
    for (std::int64_t row = 0; row < gemm.m; row += gemm.block_rows) {
      const BlasCall call = gemm.block(row);
      openblas().sgemm(CblasRowMajor, order(call.a), order(call.b), call.rows, call.columns,
                       call.inner, 1.0F, inputs + call.a.begin + i * call.a.step, call.a.row_floats,
                       inputs + call.b.begin + i * call.b.step, call.b.row_floats,
                       call.accumulate ? 1.0F : 0.0F, outputs + call.c.begin + i * call.c.step,
                       call.c.row_floats);
    }
  }
}

void gather(const TableLookup& lookup, const float* table, float* rows) {
  for (std::int64_t i = 0; i < lookup.positions; ++i) {
    const float* row = table + looked_up_row(i, lookup.rows) * lookup.width;
    std::copy_n(row, lookup.width, rows + i * lookup.width);
  }
}

void scatter_add(const TableLookup& lookup, const float* rows, float* table) {
  std::fill_n(table, lookup.rows * lookup.width, 0.0F);
  for (std::int64_t i = 0; i < lookup.positions; ++i) {
    float* sum = table + looked_up_row(i, lookup.rows) * lookup.width;
    const float* row = rows + i * lookup.width;
    for (std::int64_t j = 0; j < lookup.width; ++j) sum[j] += row[j];
  }
}

// Not a plain copy: the compiler would call memcpy, whose streaming stores move fewer bytes.
void sweep_memory(const MemorySweep& sweep, const float* inputs, float* outputs) {
  for (SweepPart part = next_part(sweep); part.floats > 0; part = next_part(sweep, part)) {
    const float* from = inputs + read_offset(sweep, part.read);
    float* to = outputs + sweep.written_begin + part.written;
    for (std::int64_t i = 0; i < part.floats; ++i) to[i] = 0.5F * from[i];
  }
}

}  // namespace

void run_gemm_pass(const GemmPass& pass, const float* inputs, float* outputs) {
  for (const GemmCall& call : pass.gemms) run_gemm(call, inputs, outputs);
  if (pass.lookup.scatter) {
    scatter_add(pass.lookup, inputs + pass.lookup.read_begin, outputs + pass.lookup.written_begin);
  } else {
    gather(pass.lookup, inputs + pass.lookup.read_begin, outputs + pass.lookup.written_begin);
  }
  sweep_memory(pass.sweep, inputs, outputs);
}

}  // namespace mergewise
