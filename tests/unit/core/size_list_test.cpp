// SPDX-License-Identifier: Apache-2.0
#include "bench/core/size_list.hpp"

#include "bench/core/error.hpp"

#include <gtest/gtest.h>

#include <random>

namespace mergewise {
namespace {

TEST(SizeList, IsReadAsPeopleTypeIt) {
  for (const char* text :
       {"0.5,25", "[0.5, 25]", " .5  25. ", "(5e-1; 25,)", "512KiB,25MiB", "512 KiB 26214400 B"}) {
    EXPECT_EQ(parse_size_list(text, "caps"), (std::vector<Bytes>{524288, 26214400})) << text;
  }
}

TEST(SizeList, RefusesWhatIsNoListOfSizes) {
  for (const char* text : {"", "[]", "1,-2", "1,big", "nan", "1e30", "3ms", "MiB"}) {
    EXPECT_THROW((void)parse_size_list(text, "caps"), InputError) << text;
  }
}

TEST(SizeList, ComesBackFromItsTextToTheByte) {
  std::mt19937_64 engine(1);
  std::vector<Bytes> sizes{1, 4};
  for (int bits = 11; bits < 64; ++bits) sizes.push_back(static_cast<Bytes>(engine() >> bits));
  EXPECT_EQ(parse_size_list(size_list_text(sizes), "caps"), sizes);
}

}  // namespace
}  // namespace mergewise
