// Tests how requests of processes are deferred, retried and timed out.
#include "agent/sessions/pending_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class PendingRequestsTest : public ::testing::Test {
 protected:
  void Submit(std::uint64_t tag, ConnectionId connection) {
    table_.Submit(
        1,
        {tag, core::Query(core::GetCounts{}),
         std::make_shared<const engine::Sender>(engine::Sender{{}, connection, true, Duration{}})});
  }
  Disposition Handle(PendingRequest& pending) {
    if (pending.reply_to.tag == blocked_tag_) {
      return Disposition::kDeferred;
    }
    handled_.push_back(pending.reply_to.tag);
    return table_.Respond(pending.id, {});
  }

  Timers timers_{kTestStart};
  ConnectionTable connections_;
  Output out_;
  PendingRequests table_{
      timers_, connections_, out_, {std::bind_front(&PendingRequestsTest::Handle, this), {}}};
  std::uint64_t blocked_tag_ = 1;
  std::vector<std::uint64_t> handled_;
};

TEST_F(PendingRequestsTest, ADeferredRequestBlocksOnlyItsOwnConnection) {
  Submit(1, 1);
  Submit(2, 1);
  Submit(3, 2);
  table_.RetryDeferred();
  EXPECT_THAT(handled_, ::testing::ElementsAre(3U));
  blocked_tag_ = 0;
  table_.RetryDeferred();
  EXPECT_THAT(handled_, ::testing::ElementsAre(3U, 1U, 2U));
  EXPECT_EQ(table_.NextWake(), kNever);
}

TEST_F(PendingRequestsTest, ARequestThatHadAnEffectTimesOutWithAnUnknownOutcome) {
  Submit(1, 1);
  Submit(2, 1);
  table_.FindByTag(1, 1)->has_effect = true;
  timers_.AdvanceTo(kTestStart + PendingRequests::kDeferTimeout);
  table_.FailOverdue([](const PendingRequest& /*pending*/) { return UnavailableError("down"); });
  const auto& replies = out_.responses.replies;
  ASSERT_EQ(replies.size(), 2U);
  EXPECT_EQ(std::get<Error>(replies[0].second.answer).code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(std::get<Error>(replies[1].second.answer).code, ErrorCode::kUnavailable);
}

}  // namespace
}  // namespace holdfast::sessions
