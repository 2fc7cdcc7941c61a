// Tests the two stores alone: how DynamoDB's responses are classified, and the embedded store's
// background commits.
#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/base/log.h"
#include "dynamodb/keyspace/memory_keyspace.h"
#include "orders/core/store_outcome.h"
#include "orders/store/tables.h"
#include "tools/orders_sim/memory_store.h"

namespace holdfast::orders {
namespace {

DynamoResponse Cancelled(const std::string& guard, const std::string& other) {
  return {400, R"({"__type":"x#TransactionCanceledException","CancellationReasons":[{"Code":")" +
                   guard + R"("},{"Code":")" + other + R"("}]})"};
}

TEST(DynamoResponses, AreClassified) {
  const std::string failed = "ConditionalCheckFailed";
  const std::vector<std::pair<DynamoResponse, StoreOutcome>> rows = {
      {{200, "{}"}, StoreOutcome::kDone},
      {Cancelled(failed, failed), StoreOutcome::kGuardFailed},
      {Cancelled(failed, "ValidationError"), StoreOutcome::kGuardFailed},
      {Cancelled("None", failed), StoreOutcome::kDataFailed},
      {Cancelled("TransactionConflict", failed), StoreOutcome::kConflict},
      {Cancelled("None", "TransactionConflict"), StoreOutcome::kConflict},
      {Cancelled("ThrottlingError", "TransactionConflict"), StoreOutcome::kThrottled},
      {Cancelled("None", "ValidationError"), StoreOutcome::kRejected},
      {Cancelled("None", "OfTomorrow"), StoreOutcome::kUnknown},
      {{400, R"({"__type":"TransactionCanceledException"})"}, StoreOutcome::kUnknown},
      {{400, R"({"__type":"x#TransactionInProgressException"})"}, StoreOutcome::kInProgress},
      {{400, R"({"__type":"x#IdempotentParameterMismatchException"})"}, StoreOutcome::kUnknown},
      {{400, R"({"__type":"x#ExpiredTokenException"})"}, StoreOutcome::kRejected},
      {{500, R"({"__type":"x#ConditionalCheckFailedException"})"}, StoreOutcome::kUnknown},
      {{200, "<html>a proxy</html>"}, StoreOutcome::kUnknown},
      {{200, "[]"}, StoreOutcome::kUnknown},
      {{DynamoResponse::kNoResponse, "reset"}, StoreOutcome::kUnknown}};
  for (const auto& [reply, outcome] : rows) {
    EXPECT_STREQ(NameOf(ClassifyResponse(DecodeResponse(reply, true))), NameOf(outcome))
        << reply.body;
  }
}

TEST(DynamoResponses, ABatchNamesWhatItHasLeftOut) {
  const std::string items = R"({"Responses":{"t-stock":[{"pk":{"S":"rope/1"}}]},)";
  const StoreResponse whole = DecodeResponse({200, items + R"("UnprocessedKeys":{}})"}, false);
  EXPECT_EQ(whole.status, StoreStatus::kDone);
  EXPECT_EQ(GetText(whole.records.at(0), kId), "rope/1");
  const std::string rest = R"("UnprocessedKeys":{"t-stock":{"Keys":[{"pk":{"S":"rope/0"}}]}}})";
  EXPECT_EQ(DecodeResponse({200, items + rest}, false).unread, std::vector<std::string>{"rope/0"});
  for (const char* body : {R"({"Responses":{"t-stock":{}}})", R"({"Responses":{"t-stock":[1]}})",
                           R"({"UnprocessedKeys":{"t-stock":{}}})"}) {
    EXPECT_EQ(DecodeResponse({200, body}, false).status, StoreStatus::kUnknown) << body;
  }
}

// The test plays the background thread, so it controls when and how each commit ends.
class BackgroundCommit : public ::testing::Test {
 public:
  BackgroundCommit() {
    log::SetLevel(log::Level::kNone);
    Tables tables(store, env, "t");
    EXPECT_TRUE(env.Run(tables.Create()).ok());
    store.EndTurn();
  }

  void Increment(int times) {
    for (int i = 0; i < times; ++i) {
      sent.push_back(
          store.Send(Write{.key = key,
                           .set = {{kDue, values::Number(5)}, {kLane, values::String("0")}},
                           .add = {{"n", values::Number(1)}}}));
    }
    store.EndTurn();
  }
  void FinishCommit(const Status& status) {
    written.set_value(status);
    store.EndTurn();
  }
  std::int64_t ReadCounter() {
    const StoreResponse response = store.Send(key).Take();
    return response.records.empty() ? 0 : GetNumber(response.records[0], "n");
  }
  std::size_t CountInLane() {
    Task<StoreResponse> page = store.Send(PageQuery{key.table, Index::kOpen, "0"});
    store.EndTurn();
    return page.Take().records.size();
  }
  std::int64_t CountResponses() const {
    return std::count_if(sent.begin(), sent.end(),
                         [](const Task<StoreResponse>& task) { return task.done(); });
  }

  const Key key{Table::kEvents, "a"};
  VirtualEnvironment env{1};
  const std::unique_ptr<keyspace::Keyspace> disk = keyspace::MakeMemoryKeyspace();
  const std::unique_ptr<items::Store> items = items::Store::Open(*disk).value();
  std::function<Status()> write;
  std::promise<Status> written;
  EmbeddedStore store{*items, env, "t", [this](std::function<Status()> commit) {
                        write = std::move(commit);
                        written = {};
                        return written.get_future();
                      }};
  std::vector<Task<StoreResponse>> sent;
};

TEST_F(BackgroundCommit, OnlyWritesSeeUncommittedData) {
  Increment(5);
  for (int round = 0; round < 6; ++round) {
    Increment(5);
    EXPECT_EQ(CountResponses(), 5 * round);
    EXPECT_EQ(ReadCounter(), 5 * round);
    EXPECT_EQ(CountInLane(), round == 0 ? 0U : 1U);
    FinishCommit(write());
  }
  Increment(1);  // Too few writes for a background commit.
  FinishCommit(write());
  Increment(1);
  EXPECT_EQ(CountResponses(), 37);
  EXPECT_EQ(ReadCounter(), 37);
}

TEST_F(BackgroundCommit, ARefusalWaitsForTheWritesThatCausedIt) {
  Increment(5);
  Task<StoreResponse> refused =
      store.Send(Write{.key = key, .replace = true, .conditions = {{kId}}});
  store.EndTurn();
  EXPECT_FALSE(refused.done());
  FinishCommit(write());
  EXPECT_EQ(refused.Take().status, StoreStatus::kRefused);
}

TEST_F(BackgroundCommit, AFailedCommitAlsoFailsTheNextBatch) {
  for (const bool landed : {false, true}) {
    const std::int64_t before = ReadCounter();
    sent.clear();
    Increment(5);
    Increment(7);
    EXPECT_TRUE(!landed || write().ok());
    FinishCommit(IoError("the disk"));
    ASSERT_EQ(CountResponses(), 12);
    for (Task<StoreResponse>& task : sent) {
      EXPECT_EQ(task.Take().status, StoreStatus::kUnknown);
    }
    Increment(1);
    EXPECT_EQ(ReadCounter(), before + (landed ? 6 : 1));
  }
}

}  // namespace
}  // namespace holdfast::orders
