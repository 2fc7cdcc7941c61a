#include "service/core/hash.h"

#include <string>

#include <gtest/gtest.h>

#include "absl/container/flat_hash_map.h"

namespace holdfast::core {
namespace {

// Fingerprints of requests are compared without what they were made of.
TEST(HashTest, NamesThatAreAlikeHaveHashesOfTheirOwn) {
  for (const std::string prefix : {"", "a", "jobs/", "tenant-7/jobs/2026/"}) {
    for (const std::uint64_t seed : {std::uint64_t{0}, std::uint64_t{1}, Hash64("default")}) {
      absl::flat_hash_map<std::uint64_t, std::string> names;
      for (int i = 0; i < 50'000; ++i) {
        const std::string name = prefix + std::to_string(i);
        const auto [known, added] = names.emplace(Hash64(name, seed), name);
        EXPECT_TRUE(added) << known->second << " and " << name;
      }
    }
  }
}

TEST(HashTest, TheOrderOfPartsMatters) {
  EXPECT_NE(Hash64("b", Hash64("a")), Hash64("a", Hash64("b")));
  EXPECT_NE(Hash64("b", Hash64("a")), Hash64("ab"));
  EXPECT_NE(Hash64("", 1), Hash64(std::string_view("\0", 1), 1));
}

}  // namespace
}  // namespace holdfast::core
