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

  // Something happens to the election, and the engine is asked and answers.
  bool SeesAfterChange(const engine::Reply& reply) {
    feed_.OnItems({engine::WatchedEvent{}});
    EXPECT_TRUE(feed_.Ask().has_value());
    feed_.OnReply(reply);
    return feed_.TakeNews();
  }

  LeaderFeed feed_{core::Query(core::Leader{"default", "e"})};
};

TEST_F(LeaderFeedTest, AsksForTheElectionAtOnceAndSendsEvenThatNobodyLeads) {
  EXPECT_FALSE(feed_.TakeNews()) << "nothing is known yet";
  const auto question = feed_.Ask();
  ASSERT_TRUE(question.has_value());
  EXPECT_EQ(std::get<core::Leader>(std::get<core::Query>(*question)).resource, "e");
  feed_.OnReply(Vacant());
  EXPECT_TRUE(feed_.TakeNews());
  EXPECT_FALSE(feed_.TakeNews()) << "once";
  EXPECT_FALSE(feed_.Ask().has_value()) << "nothing has happened since";
}

TEST_F(LeaderFeedTest, AnotherLeaderValueOrVacancyIsNewsAndARenewalIsNot) {
  EXPECT_TRUE(SeesAfterChange(Leads(1, "one")));
  EXPECT_FALSE(SeesAfterChange(Leads(1, "one")));
  EXPECT_TRUE(SeesAfterChange(Leads(1, "moved")));
  EXPECT_TRUE(SeesAfterChange(Leads(2, "moved")));
  EXPECT_TRUE(SeesAfterChange(Vacant()));
  EXPECT_FALSE(SeesAfterChange(Vacant()));
}

TEST_F(LeaderFeedTest, AsksOneQuestionAtATimeAndAgainIfSomethingHappenedMeanwhile) {
  ASSERT_TRUE(feed_.Ask().has_value());
  feed_.OnItems({engine::WatchedEvent{}});
  feed_.OnItems({engine::WatchedEvent{}});
  EXPECT_FALSE(feed_.Ask().has_value()) << "an answer is owed";
  feed_.OnReply(Leads(1, "one"));
  EXPECT_TRUE(feed_.Ask().has_value()) << "it may be older than the last change";
  feed_.OnReply(Leads(1, "one"));
  EXPECT_FALSE(feed_.Ask().has_value());
}

TEST_F(LeaderFeedTest, AGapIsAChangeAndAnEmptyLookIsNone) {
  EXPECT_TRUE(SeesAfterChange(Vacant()));
  feed_.OnItems({});
  EXPECT_FALSE(feed_.Ask().has_value());
  feed_.OnItems({engine::WatchGap{7}});
  EXPECT_TRUE(feed_.Ask().has_value());
}

TEST_F(LeaderFeedTest, ASlowObserverGetsTheLeaderThatStays) {
  ASSERT_TRUE(SeesAfterChange(Leads(1, "one")));
  for (const engine::Reply& reply : {Leads(2, "two"), Leads(3, "three")}) {
    feed_.OnItems({engine::WatchedEvent{}});
    ASSERT_TRUE(feed_.Ask().has_value());
    feed_.OnReply(reply);  // while the last message is still being sent
  }
  EXPECT_TRUE(feed_.TakeNews());
  EXPECT_FALSE(feed_.TakeNews());
}

TEST_F(LeaderFeedTest, AnErrorIsNoLeader) {
  ASSERT_TRUE(SeesAfterChange(Leads(1, "one")));
  EXPECT_FALSE(SeesAfterChange({.answer = UnavailableError("")}));
}

}  // namespace
}  // namespace holdfast::front
