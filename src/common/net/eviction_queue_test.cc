// Tests in virtual time which unauthenticated connection is evicted, and when.
#include "common/net/eviction_queue.h"

#include <map>
#include <memory>
#include <string>

#include <gtest/gtest.h>

namespace holdfast::net {
namespace {

class EvictionQueueTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kLarge = EvictionQueue::kLargeBytes;
  static constexpr std::size_t kMaxBytes = 4 * kLarge;

  // Adds one connection for each letter.
  void Add(const std::string& names, std::size_t bytes = 1) {
    for (const char name : names) {
      entries[name] = queue->Add(now, bytes, [this, name] { evicted += name; });
    }
  }

  BootTime now{Seconds(1000)};
  std::string evicted;
  std::shared_ptr<EvictionQueue> queue = std::make_shared<EvictionQueue>(kMaxBytes);
  std::map<char, std::unique_ptr<EvictionQueue::Entry>> entries;
};

TEST_F(EvictionQueueTest, EvictsTheOldestButNoneInItsGracePeriod) {
  Add("ab");
  EXPECT_FALSE(queue->CanEvict(now));
  now += EvictionQueue::kGracePeriod;
  Add("c");
  queue->Evict(1, now);
  EXPECT_EQ(evicted, "a");
  queue->Evict(2, now);
  EXPECT_EQ(evicted, "ab");
  EXPECT_FALSE(entries['c']->is_evicted());
}

TEST_F(EvictionQueueTest, NeverEvictsAConnectionThatHasLeft) {
  Add("ab");
  entries.erase('a');
  queue->Evict(2, now + Seconds(1));
  EXPECT_EQ(evicted, "b");
  EXPECT_EQ(queue->counts().evicted, 1U);
  entries.erase('b');
  EXPECT_EQ(queue->counts().evicted, 0U);
}

TEST_F(EvictionQueueTest, AHealthCheckPostponesEvictionButDoesNotPreventIt) {
  Add("ab");
  now += EvictionQueue::kGracePeriod;
  entries['a']->MoveToBack();
  queue->Evict(2, now);
  EXPECT_EQ(evicted, "ba");
}

TEST_F(EvictionQueueTest, BoundsMemoryRegardlessOfAge) {
  Add("abcdef", kMaxBytes / 8);
  EXPECT_FALSE(queue->IsNearlyFull());
  Add("gh", kMaxBytes / 8);
  EXPECT_TRUE(queue->IsNearlyFull());
  EXPECT_EQ(evicted, "");
  Add("i");
  EXPECT_EQ(evicted, "a");
  entries['a']->SetBytes(kMaxBytes);
  EXPECT_EQ(evicted, "a") << "an evicted connection counts no more";
}

TEST_F(EvictionQueueTest, LargeConnectionsDoNotPushOutSmallOnes) {
  Add("ab");
  Add("CDEF", kLarge);
  EXPECT_EQ(evicted, "C");
  entries['F']->SetBytes(2 * kMaxBytes);
  EXPECT_EQ(evicted, "CDEF");
}

TEST_F(EvictionQueueTest, SmallConnectionsDoNotPushOutANewerLargeOne) {
  Add("abcdefgh", kMaxBytes / 8);
  Add("I", kLarge);
  EXPECT_EQ(evicted, "ab");
}

}  // namespace
}  // namespace holdfast::net
