// Tests what an observer of an election is sent.
#include "service/front/leader_feed.h"

#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "service/core/view.h"

namespace holdfast::front {
namespace {

class LeaderFeedTest : public testing::Test {
 protected:
  static engine::Reply Leads(core::Token token, const std::string& value) {
    core::LeaderView view;
    view.vacant = false;
    view.token = token;
    view.value = value;
    return {.answer = core::View(std::move(view))};
  }
  static engine::Reply Vacant() { return {.answer = core::View(core::LeaderView{})}; }

  // Simulates an event and the reply to the query that follows. Returns whether the leader is sent.
  bool SeesAfterChange(const engine::Reply& reply) {
    feed_.OnItems({engine::WatchedEvent{}});
    EXPECT_TRUE(feed_.NextQuery().has_value());
    feed_.OnReply(reply);
    return feed_.TakeChange();
  }

  LeaderFeed feed_{core::Query(core::Leader{"default", "e"})};
};

TEST_F(LeaderFeedTest, QueriesAtOnceAndSendsAVacancyToo) {
  EXPECT_FALSE(feed_.TakeChange()) << "nothing is known yet";
  const auto query = feed_.NextQuery();
  ASSERT_TRUE(query.has_value());
  EXPECT_EQ(std::get<core::Leader>(std::get<core::Query>(*query)).resource, "e");
  feed_.OnReply(Vacant());
  EXPECT_TRUE(feed_.TakeChange());
  EXPECT_FALSE(feed_.TakeChange()) << "once";
  EXPECT_FALSE(feed_.NextQuery().has_value()) << "nothing has happened since";
}

TEST_F(LeaderFeedTest, SendsANewLeaderValueOrVacancyButNotARenewal) {
  EXPECT_TRUE(SeesAfterChange(Leads(1, "one")));
  EXPECT_FALSE(SeesAfterChange(Leads(1, "one")));
  EXPECT_TRUE(SeesAfterChange(Leads(1, "moved")));
  EXPECT_TRUE(SeesAfterChange(Leads(2, "moved")));
  EXPECT_TRUE(SeesAfterChange(Vacant()));
  EXPECT_FALSE(SeesAfterChange(Vacant()));
}

TEST_F(LeaderFeedTest, HasOneQueryInFlightAndRepeatsItAfterAnEvent) {
  ASSERT_TRUE(feed_.NextQuery().has_value());
  feed_.OnItems({engine::WatchedEvent{}});
  feed_.OnItems({engine::WatchedEvent{}});
  EXPECT_FALSE(feed_.NextQuery().has_value()) << "a query is in flight";
  feed_.OnReply(Leads(1, "one"));
  EXPECT_TRUE(feed_.NextQuery().has_value()) << "it may be older than the last change";
  feed_.OnReply(Leads(1, "one"));
  EXPECT_FALSE(feed_.NextQuery().has_value());
}

TEST_F(LeaderFeedTest, AGapCausesAQueryButAnEmptyListDoesNot) {
  EXPECT_TRUE(SeesAfterChange(Vacant()));
  feed_.OnItems({});
  EXPECT_FALSE(feed_.NextQuery().has_value());
  feed_.OnItems({engine::WatchGap{7}});
  EXPECT_TRUE(feed_.NextQuery().has_value());
}

TEST_F(LeaderFeedTest, ASlowObserverGetsTheLeaderThatStays) {
  ASSERT_TRUE(SeesAfterChange(Leads(1, "one")));
  for (const engine::Reply& reply : {Leads(2, "two"), Leads(3, "three")}) {
    feed_.OnItems({engine::WatchedEvent{}});
    ASSERT_TRUE(feed_.NextQuery().has_value());
    feed_.OnReply(reply);  // The last message is still being sent.
  }
  EXPECT_TRUE(feed_.TakeChange());
  EXPECT_FALSE(feed_.TakeChange());
}

TEST_F(LeaderFeedTest, AnErrorIsNotSentAsALeader) {
  ASSERT_TRUE(SeesAfterChange(Leads(1, "one")));
  EXPECT_FALSE(SeesAfterChange({.answer = UnavailableError("")}));
}

}  // namespace
}  // namespace holdfast::front
