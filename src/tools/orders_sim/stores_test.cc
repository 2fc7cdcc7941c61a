// The two stores by themselves: what DynamoDB's replies mean, and commits that overlap.
#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "dynamodb/keyspace/memory_keyspace.h"
#include "orders/core/store_outcome.h"
#include "orders/store/tables.h"
#include "tools/orders_sim/memory_store.h"

namespace holdfast::orders {
namespace {

WireReply Cancelled(const std::string& guard, const std::string& other) {
  return {400, R"({"__type":"x#TransactionCanceledException","CancellationReasons":[{"Code":")" +
                   guard + R"("},{"Code":")" + other + R"("}]})"};
}

TEST(Replies, AllowTheseConclusions) {
  const std::string failed = "ConditionalCheckFailed";
  const std::vector<std::pair<WireReply, Conclusion>> rows = {
      {{200, "{}"}, Conclusion::kDone},
      {Cancelled(failed, failed), Conclusion::kGuardFailed},
      {Cancelled(failed, "ValidationError"), Conclusion::kGuardFailed},
      {Cancelled("None", failed), Conclusion::kDataFailed},
      {Cancelled("TransactionConflict", failed), Conclusion::kConflict},
      {Cancelled("None", "TransactionConflict"), Conclusion::kConflict},
      {Cancelled("ThrottlingError", "TransactionConflict"), Conclusion::kThrottled},
      {Cancelled("None", "ValidationError"), Conclusion::kRejected},
      {Cancelled("None", "OfTomorrow"), Conclusion::kUnknown},
      {{400, R"({"__type":"TransactionCanceledException"})"}, Conclusion::kUnknown},
      {{400, R"({"__type":"x#TransactionInProgressException"})"}, Conclusion::kInProgress},
      {{400, R"({"__type":"x#IdempotentParameterMismatchException"})"}, Conclusion::kUnknown},
      {{400, R"({"__type":"x#ExpiredTokenException"})"}, Conclusion::kRejected},
      {{500, R"({"__type":"x#ConditionalCheckFailedException"})"}, Conclusion::kUnknown},
      {{200, "<html>a proxy</html>"}, Conclusion::kUnknown},
      {{200, "[]"}, Conclusion::kUnknown},
      {{WireReply::kSilence, "reset"}, Conclusion::kUnknown}};
  for (const auto& [reply, conclusion] : rows) {
    EXPECT_STREQ(NameOf(Conclude(AnswerOf(reply, true))), NameOf(conclusion)) << reply.body;
  }
}

// The test is the other thread.
class Overlap : public ::testing::Test {
 public:
  Overlap() {
    log::SetLevel(log::Level::kNone);
    Tables tables(store, world, "t");
    EXPECT_TRUE(world.Run(tables.Create()).ok());
    store.EndTurn();
  }

  void Count(int times) {
    for (int i = 0; i < times; ++i) {
      asked.push_back(
          store.Ask(Write{.key = key,
                          .set = {{kDue, values::Number(5)}, {kLane, values::String("0")}},
                          .add = {{"n", values::Number(1)}}}));
    }
    store.EndTurn();
  }
  void EndWriting(const Status& status) {
    written.set_value(status);
    store.EndTurn();
  }
  std::int64_t Counted() {
    const Answer answer = store.Ask(key).Take();
    return answer.records.empty() ? 0 : NumberOf(answer.records[0], "n");
  }
  std::size_t InLane() {
    Task<Answer> page = store.Ask(Select{key.table, Index::kOpen, "0"});
    store.EndTurn();
    return page.Take().records.size();
  }
  std::int64_t Answered() const {
    return std::count_if(asked.begin(), asked.end(),
                         [](const Task<Answer>& task) { return task.done(); });
  }

  const Key key{Table::kEvents, "a"};
  VirtualWorld world{1};
  const std::unique_ptr<keyspace::Keyspace> disk = keyspace::MakeMemoryKeyspace();
  const std::unique_ptr<items::Store> items = items::Store::Open(*disk).value();
  std::function<Status()> write;
  std::promise<Status> written;
  EmbeddedStore store{*items, world, "t", [this](std::function<Status()> commit) {
                        write = std::move(commit);
                        written = {};
                        return written.get_future();
                      }};
  std::vector<Task<Answer>> asked;
};

TEST_F(Overlap, WritesSeeWhatIsNotDurableAndNobodyElseDoes) {
  Count(5);
  for (int round = 0; round < 6; ++round) {
    Count(5);
    EXPECT_EQ(Answered(), 5 * round);
    EXPECT_EQ(Counted(), 5 * round);
    EXPECT_EQ(InLane(), round == 0 ? 0U : 1U);
    EndWriting(write());
  }
  Count(1);  // too few for the other thread
  EndWriting(write());
  Count(1);
  EXPECT_EQ(Answered(), 37);
  EXPECT_EQ(Counted(), 37);
}

TEST_F(Overlap, ARefusalWaitsForWhatItHasSeen) {
  Count(5);
  Task<Answer> refused = store.Ask(Write{.key = key, .whole = true, .needs = {{kId}}});
  store.EndTurn();
  EXPECT_FALSE(refused.done());
  EndWriting(write());
  EXPECT_EQ(refused.Take().verdict, Verdict::kRefused);
}

TEST_F(Overlap, AFailedCommitTakesThoseBehindItAlong) {
  for (const bool landed : {false, true}) {
    const std::int64_t before = Counted();
    asked.clear();
    Count(5);
    Count(7);
    EXPECT_TRUE(!landed || write().ok());
    EndWriting(IoError("the disk"));
    ASSERT_EQ(Answered(), 12);
    for (Task<Answer>& task : asked) {
      EXPECT_EQ(task.Take().verdict, Verdict::kUnknown);
    }
    Count(1);
    EXPECT_EQ(Counted(), before + (landed ? 6 : 1));
  }
}

}  // namespace
}  // namespace holdfast::orders
