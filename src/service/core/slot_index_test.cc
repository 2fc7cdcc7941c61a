#include "service/core/slot_index.h"

#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/slab.h"

namespace holdfast::core {
namespace {

struct Item {
  std::string name;
  std::uint64_t hash = 0;
};

class SlotIndexTest : public testing::Test {
 protected:
  Slot Add(const std::string& name, std::uint64_t hash) {
    const Slot slot = slab_.Add();
    slab_[slot] = Item{name, hash};
    index_.Insert(hash, slot);
    return slot;
  }
  SlotIndex::Location Find(const std::string& name, std::uint64_t hash) const {
    return index_.Find(hash,
                       [&](auto slot) { return slab_[static_cast<Slot>(slot)].name == name; });
  }

  Slab<Item> slab_;
  SlotIndex index_;
};

TEST_F(SlotIndexTest, TellsApartWhatHasTheSameHash) {
  const Slot a = Add("a", 7);
  const Slot b = Add("b", 7);
  EXPECT_EQ(Find("a", 7), a);
  EXPECT_EQ(Find("b", 7), b);
  EXPECT_EQ(Find("c", 7), kNoSlot);
  EXPECT_EQ(Find("a", 8), kNoSlot);
  index_.Erase(7, a);
  EXPECT_EQ(Find("a", 7), kNoSlot);
  EXPECT_EQ(Find("b", 7), b);
  EXPECT_EQ(index_.size(), 1U);
}

TEST_F(SlotIndexTest, FindsEachInEveryShard) {
  for (std::uint64_t i = 0; i < 640; ++i) {
    Add(std::to_string(i), i << 58U | i);
  }
  for (std::uint64_t i = 0; i < 640; ++i) {
    ASSERT_NE(Find(std::to_string(i), i << 58U | i), kNoSlot);
  }
  EXPECT_EQ(index_.size(), 640U);
}

TEST_F(SlotIndexTest, AFillerInsertsEverythingEvenIfItExpectedLess) {
  constexpr std::uint64_t kCount = 300'000;  // Tables are filled both early and at the end.
  {
    SlotIndex::Filler filler(index_, kCount / 3);
    for (std::uint64_t i = 1; i <= kCount; ++i) {
      filler.Insert(i, i);
    }
  }
  EXPECT_EQ(index_.size(), kCount);
  for (std::uint64_t i = 1; i <= kCount; ++i) {
    ASSERT_EQ(index_.Find(i, [&](auto location) { return location == i; }), i);
  }
}

// Few different hashes make long runs of entries, which also wrap around the end of a table.
TEST_F(SlotIndexTest, AgreesWithAListWhileEntriesComeAndGo) {
  for (const std::uint64_t hashes : {50U, 100'000U}) {
    std::mt19937_64 random(hashes);
    std::vector<Slot> live;
    for (int step = 0; step < 20'000; ++step) {
      if (live.size() < 2000 && random() % 5 < 3) {
        live.push_back(Add(std::to_string(step), random() % hashes));
      } else if (!live.empty()) {
        std::swap(live[random() % live.size()], live.back());
        const Item& item = slab_[live.back()];
        ASSERT_EQ(Find(item.name, item.hash), live.back());
        index_.Erase(item.hash, live.back());
        ASSERT_EQ(Find(item.name, item.hash), kNoSlot);
        live.pop_back();
      }
    }
    { const SlotIndex::Filler makes_room(index_, 10'000); }
    for (const Slot slot : live) {
      ASSERT_EQ(Find(slab_[slot].name, slab_[slot].hash), slot);
      index_.Erase(slab_[slot].hash, slot);
    }
    EXPECT_EQ(index_.size(), 0U);
  }
}

}  // namespace
}  // namespace holdfast::core
