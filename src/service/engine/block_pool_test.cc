#include "service/engine/block_pool.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

core::SharedBlock BlockOf(const std::string& bytes) {
  return std::make_shared<const std::string>(bytes);
}

TEST(BlockPool, TheSecondCopyGetsTheBlockOfTheFirstOnlyIfItIsEqual) {
  BlockPool pool;
  const core::SharedBlock first = pool.Share(BlockOf("same"));
  EXPECT_EQ(*pool.Share(BlockOf("other")), "other");
  EXPECT_EQ(pool.Share(BlockOf("same")).get(), first.get());
}

TEST(BlockPool, KeepsNothingOfBlocksThatAreGone) {
  BlockPool pool;
  const std::weak_ptr<const std::string> gone = pool.Share(BlockOf("gone"));
  EXPECT_TRUE(gone.expired());
  EXPECT_EQ(*pool.Share(BlockOf("gone")), "gone");
  for (int i = 0; i < 10'000; ++i) {
    pool.Share(BlockOf(std::to_string(i)));
  }
  EXPECT_LE(pool.waiting(), 1024U);
}

}  // namespace
}  // namespace holdfast::engine
