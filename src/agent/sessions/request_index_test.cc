// Tests the index of request ids.
#include "agent/sessions/request_index.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

TEST(RequestIndexTest, AReusedKeySurvivesTheRemovalOfItsOldObject) {
  RequestIndex index;
  const RequestKey key{"app", "default", "id"};
  index.Add(key, Id128{1});
  index.Add(key, Id128{2});
  index.Remove(key, Id128{1});
  EXPECT_EQ(index.Find(key), Id128{2});
  index.Remove(key, Id128{2});
  EXPECT_FALSE(index.Find(key).has_value());
}

TEST(RequestIndexTest, EvictsTheOldestBeyondTheLimit) {
  RequestIndex index;
  std::vector<Id128> evicted;
  const auto evict = [&](const Id128& id) { evicted.push_back(id); };
  index.MarkFinished(Id128{1}, evict);
  for (std::size_t i = 0; i < RequestIndex::kFinishedMax; ++i) {
    index.MarkFinished(Id128{2}, evict);
  }
  EXPECT_THAT(evicted, ::testing::ElementsAre(Id128{1}));
}

}  // namespace
}  // namespace holdfast::sessions
