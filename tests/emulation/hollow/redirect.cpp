// SPDX-License-Identifier: Apache-2.0
// NCCL and our GPU module each contain a private copy of the CUDA runtime, but keep their symbol
// tables. This overwrites the public functions of those copies, in memory, with jumps to ours.
#include "tests/emulation/hollow/devices.hpp"
#include "tests/emulation/hollow/entries.hpp"

#include <dlfcn.h>
#include <elf.h>
#include <fcntl.h>
#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cctype>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>

namespace mergewise::hollow {
namespace {

struct Libraries {
  std::recursive_mutex mutex;
  std::set<std::string> redirected;
  std::map<const void*, const char*> names;
};
Libraries& libraries() {
  static Libraries& known = *new Libraries;  // NCCL's threads may outlive main().
  return known;
}

[[noreturn]] void report_missing(const char* name) {
  std::fprintf(stderr, "The hollow GPUs lack %s: add it to tests/emulation/hollow.\n", name);
  std::abort();
}

// A jump with an argument is "mov rdi, argument; mov rax, target; jmp rax".
constexpr std::size_t kLongestJump = 22;

void write_jump(char* code, void* target, const char* argument = nullptr) {
  const auto page = static_cast<std::uintptr_t>(getpagesize());
  if (mprotect(code - reinterpret_cast<std::uintptr_t>(code) % page, 2 * page,
               PROT_READ | PROT_WRITE | PROT_EXEC) != 0)
    report_missing("the right to change code");
  const auto load = [&code](char opcode, const void* value) {
    *code++ = '\x48';
    *code++ = opcode;
    std::memcpy(code, &value, sizeof value);
    code += sizeof value;
  };
  if (argument != nullptr) load('\xbf', argument);
  load('\xb8', target);
  code[0] = '\xff';
  code[1] = '\xe0';
}

void redirect_function(const char* name, char* address, std::size_t size) {
  libraries().names[address] = name;
  const std::string_view text = name;
  // A name with a dot is a part that the compiler split off another function.
  if (text.contains('.')) return;
  if (!text.starts_with("cuda") && !text.starts_with("__cuda")) return;
  if (void* const ours = entry_named(text)) {
    write_jump(address, ours);
  } else if (text.starts_with("cuda") && std::isupper(name[4]) != 0 && size >= kLongestJump) {
    write_jump(address, reinterpret_cast<void*>(&report_missing), name);
  }
}

// The file stays mapped, because the names point into it.
void redirect_library(const char* path, char* base) {
  const int descriptor = open(path, O_RDONLY | O_CLOEXEC);
  const auto size = static_cast<std::size_t>(lseek(descriptor, 0, SEEK_END));
  const auto* file =
      static_cast<const char*>(mmap(nullptr, size, PROT_READ, MAP_PRIVATE, descriptor, 0));
  close(descriptor);
  const auto* header = reinterpret_cast<const Elf64_Ehdr*>(file);
  const std::span sections(reinterpret_cast<const Elf64_Shdr*>(file + header->e_shoff),
                           header->e_shnum);
  for (const Elf64_Shdr& table : sections) {
    if (table.sh_type != SHT_SYMTAB) continue;
    const char* const names = file + sections[table.sh_link].sh_offset;
    for (const Elf64_Sym& symbol :
         std::span(reinterpret_cast<const Elf64_Sym*>(file + table.sh_offset),
                   table.sh_size / sizeof(Elf64_Sym))) {
      if (ELF64_ST_TYPE(symbol.st_info) == STT_FUNC && symbol.st_value != 0)
        redirect_function(names + symbol.st_name, base + symbol.st_value, symbol.st_size);
    }
  }
}

int visit_library(dl_phdr_info* library, std::size_t /*size*/, void* /*data*/) {
  const char* const path = library->dlpi_name;
  const bool has_runtime = std::strstr(path, "libnccl.so") != nullptr ||
                           std::strstr(path, "mergewise_gpu.so") != nullptr;
  if (has_runtime && libraries().redirected.insert(path).second) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): The loader gives the address as a number.
    redirect_library(path, reinterpret_cast<char*>(library->dlpi_addr));
  }
  return 0;
}

}  // namespace

void* entry_named(std::string_view name) {
  static const auto& kAll = *[] {
    auto* const all = new std::map<std::string_view, void*>;
    for (const Entries& part : {has_contended_clock() ? contended_stream_entries() : Entries(),
                                device_entries(), allocation_entries(), virtual_memory_entries(),
                                stream_entries(), graph_entries(), kernel_entries()}) {
      for (const Entry& entry : part) all->emplace(entry.name, entry.function);
    }
    return all;
  }();
  const auto found = kAll.find(name);
  return found == kAll.end() ? nullptr : found->second;
}

void redirect_loaded_libraries() {
  const std::lock_guard lock(libraries().mutex);
  dl_iterate_phdr(&visit_library, nullptr);
}

const char* function_name(const void* address) {
  const std::lock_guard lock(libraries().mutex);
  const auto found = libraries().names.find(address);
  return found == libraries().names.end() ? "?" : found->second;
}

}  // namespace mergewise::hollow

extern "C" void* dlopen(const char* path, int flags) noexcept {
  // This library has the functions of cuDNN too.
  if (path != nullptr && std::strstr(path, "libcudnn") != nullptr) path = "libnvidia-ml.so.1";
  void* const handle = reinterpret_cast<decltype(&dlopen)>(dlsym(RTLD_NEXT, "dlopen"))(path, flags);
  if (handle != nullptr) mergewise::hollow::redirect_loaded_libraries();
  return handle;
}
