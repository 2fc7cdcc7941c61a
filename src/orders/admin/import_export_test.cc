// Runs imports and exports against a scripted service, in virtual time.
#include <map>

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "orders/admin/ledger_export.h"
#include "orders/admin/stock_import.h"

namespace holdfast::orders {
namespace {

// Each request takes a millisecond, and then gets the response of `respond`.
class ScriptedService : public Environment, public testing::Test {
 public:
  WallTime Now() override { return WallTime(now_); }
  BootTime MonotonicNow() override { return BootTime(now_); }
  std::uint64_t Random() override { return 0; }
  void After(Duration delay, std::function<void()> callback) override {
    timers_.emplace(now_ + delay, std::move(callback));
  }

  template <typename T>
  T Finish(Task<T> task) {
    while (!task.done()) {
      const auto timer = timers_.extract(timers_.begin());
      now_ = timer.key();
      timer.mapped()();
    }
    return task.Take();
  }

  std::function<AdminResponse(const AdminRequest&)> respond;
  std::vector<AdminRequest> posts;
  int most_in_flight = 0;
  RetryingSender sender{*this, [this](const AdminRequest& request) { return Serve(request); }};

 private:
  Task<AdminResponse> Serve(AdminRequest request) {
    most_in_flight = std::max(most_in_flight, ++in_flight_);
    co_await Pause(Millis(1));
    --in_flight_;
    if (request.method == "POST") {
      posts.push_back(request);
    }
    co_return respond(request);
  }

  Duration now_{0};
  std::multimap<Duration, std::function<void()>> timers_;
  int in_flight_ = 0;
};

AdminResponse Reply(int status, std::string json = "{}") {
  return {status, std::move(json)};
}

class Import : public ScriptedService {
 public:
  Import() {
    respond = [this](const AdminRequest& request) {
      if (request.method == "POST") {
        return on_post(request);
      }
      const auto found = documents.find(request.target);
      return found != documents.end() ? Reply(200, found->second)
                                      : AdminResponse{404, NotFoundError("there is none")};
    };
  }
  void SetEarlierOperation(std::size_t row, const std::string& json) {
    documents["/v1/operations?idempotency_key=" + file.rows[row].key] = json;
  }

  const StockFile file = *ParseStockFile("sku,qty,currency\na/1,1,EUR\nb,2,EUR\nc,3,EUR\n", {});
  StockImport import{file, sender, 2};
  std::map<std::string, std::string> documents;
  std::function<AdminResponse(const AdminRequest&)> on_post = [](const AdminRequest& /*any*/) {
    return Reply(201);
  };
};

constexpr const char* kFiveReserved = R"({"available":0,"reserved":5,"shards":[{}]})";

TEST_F(Import, ChecksWithoutWritingAndThenSendsConcurrently) {
  ASSERT_TRUE(Finish(import.Check()).ok());
  EXPECT_TRUE(posts.empty());
  ASSERT_TRUE(Finish(import.Apply()).ok());
  EXPECT_EQ(import.Count(RowProgress::kImported), 3U);
  EXPECT_EQ(posts[0].target, "/v1/items/a%2F1/counts");
  EXPECT_EQ(most_in_flight, 2);
}

TEST_F(Import, ARowThatWouldBeRefusedPreventsANewImport) {
  documents["/v1/items/c"] = kFiveReserved;
  ASSERT_TRUE(Finish(import.Check()).ok());
  EXPECT_TRUE(import.rows()[2].problem.starts_with("3 of \"c\" counted, but 5 are reserved: "));
  EXPECT_FALSE(import.MayApply());
}

TEST_F(Import, OnlyNewNamesAndCurrenciesMustPassTheChecksForTypingErrors) {
  documents["/v1/items/old"] = R"({"currency":"EUE","available":0,"reserved":0,"shards":[{}]})";
  const StockFile typed = *ParseStockFile(
      "sku,qty,currency\nold,1,EUE\nown,1,PTS\nnew,1,EUE\na\u200bb,1,EUR\nbare,1,\n",
      {.extra_currencies = {"pts"}});
  StockImport other(typed, sender, 1);
  ASSERT_TRUE(Finish(other.Check()).ok());
  EXPECT_EQ(other.Count(RowProgress::kReady), 2U);
  EXPECT_TRUE(other.rows()[2].problem.starts_with("currency EUE is not in ISO 4217"));
  EXPECT_TRUE(other.rows()[3].problem.starts_with("sku has the invisible character U+200B"));
  EXPECT_TRUE(other.rows()[4].problem.starts_with("there is no item"));
}

TEST_F(Import, AResumedImportSendsWhatIsLeftDespiteRefusedRows) {
  SetEarlierOperation(0, R"({"state":"COMMITTED"})");
  SetEarlierOperation(1, R"({"state":"PENDING"})");
  SetEarlierOperation(2, R"({"state":"FAILED","failure":{"reason":"X","detail":"no"}})");
  documents["/v1/items/b"] = kFiveReserved;
  ASSERT_TRUE(Finish(import.Check()).ok());
  ASSERT_TRUE(Finish(import.Apply()).ok());
  ASSERT_EQ(posts.size(), 1U);
  EXPECT_EQ(posts[0].idempotency_key, file.rows[1].key);
  EXPECT_EQ(import.rows()[2].state, RowProgress::kRefused);
}

TEST_F(Import, ABatchFinishesAPendingRowAsItWasSentAndCorrectsNothingMeanwhile) {
  StockFileOptions options{.add = true, .batch = "PO-7"};
  const std::string key = MakeBatchKey(options, "a", 1);
  const StockFile longer = *ParseStockFile("sku,qty\na,5\na,2\n", options);
  const std::string fields =
      R"("quantity":5,"note":"x","metadata":{"import":")" + longer.id + "\"}";
  documents["/v1/operations?idempotency_key=" + key] =
      R"({"state":"RECONCILING","request":{"kind":"receive","item":"a",)" + fields + "}}";
  StockImport resumed(longer, sender, 4);
  ASSERT_TRUE(Finish(resumed.Check()).ok());
  ASSERT_TRUE(Finish(resumed.Apply()).ok());
  ASSERT_EQ(posts.size(), 2U);
  EXPECT_EQ(posts[0].idempotency_key + posts[0].json, key + "{" + fields + "}");
  EXPECT_EQ(posts[1].idempotency_key, MakeBatchKey(options, "a", 2));

  options.correct = true;
  const StockFile corrected = *ParseStockFile("sku,qty\na,6\n", options);
  StockImport correction(corrected, sender, 4);
  ASSERT_TRUE(Finish(correction.Check()).ok());
  EXPECT_FALSE(correction.MayApply());
}

TEST_F(Import, TheKeysOfABatchNeverFollowOneThatWasRefused) {
  const StockFileOptions options{.add = true, .batch = "PO-7"};
  const StockFile twice = *ParseStockFile("sku,qty\na,5\na,2\n", options);
  on_post = [](const AdminRequest& /*any*/) { return AdminResponse{422, InternalError("no")}; };
  StockImport first(twice, sender, 4);
  ASSERT_TRUE(Finish(first.Check()).ok());
  ASSERT_TRUE(Finish(first.Apply()).ok());
  EXPECT_EQ(posts.size(), 1U);
  documents["/v1/operations?idempotency_key=" + posts[0].idempotency_key] =
      R"({"state":"FAILED","request":{"kind":"receive","item":"a","quantity":5}})";
  StockImport second(twice, sender, 4);
  ASSERT_TRUE(Finish(second.Check()).ok());
  EXPECT_EQ(second.Count(RowProgress::kRefused), 2U);
}

TEST_F(Import, ABatchThatWasBegunInFormat1HasItsFileInTheNote) {
  const StockFileOptions options{.add = true, .batch = "PO-7"};
  const StockFile begun = *ParseStockFile("sku,qty\na,5\nb,2\n", options);
  StockImport first(begun, sender, 1);
  ASSERT_TRUE(Finish(first.Check()).ok());
  ASSERT_TRUE(Finish(first.Apply()).ok());
  const std::string fields = R"("quantity":5,"note":"import )" + begun.id + "\"";
  documents["/v1/operations?idempotency_key=" + posts[0].idempotency_key] =
      R"({"state":"PENDING","request":{"kind":"receive","item":"a",)" + fields + "}}";
  StockImport resumed(begun, sender, 1);
  ASSERT_TRUE(Finish(resumed.Check()).ok());
  EXPECT_TRUE(resumed.MayApply());
  const StockFile another = *ParseStockFile("sku,qty\na,5\nc,2\n", options);
  StockImport reused(another, sender, 1);
  ASSERT_TRUE(Finish(reused.Check()).ok());
  EXPECT_EQ(reused.GetQuestion(), Question::kCorrection);
}

TEST_F(Import, ACountThatTheServiceRefusedIsSentAgainOnlyWithAnotherTime) {
  for (const char* batch : {"", "June"}) {
    const auto check = [&](WallTime as_of) {
      const StockFile count =
          *ParseStockFile("sku,qty,currency\na,5,EUR\n", {.batch = batch, .as_of = as_of});
      StockImport run(count, sender, 1);
      EXPECT_TRUE(Finish(run.Check()).ok());
      return run.rows()[0];
    };
    const std::string refused_key = check(WallTime()).key;
    documents["/v1/operations?idempotency_key=" + refused_key] =
        R"({"state":"FAILED","request":{"kind":"count","item":"a","quantity":5,
            "metadata":{"as_of":"1970-01-01T00:00:00.000Z"}}})";
    EXPECT_TRUE(check(WallTime()).is_key_spent);
    for (const WallTime later : {WallTime(Seconds(1)), kEndOfTime}) {
      const RowProgress again = check(later);
      EXPECT_EQ(again.state, RowProgress::kReady);
      EXPECT_NE(again.key, refused_key);
    }
  }
}

TEST_F(Import, ACountFollowsAnyNumberOfEarlierOnesOfItsBatch) {
  const StockFileOptions options{.batch = "nightly"};
  const StockFile count = *ParseStockFile("sku,qty,currency\na,5,EUR\n", options);
  for (std::size_t number = 1; number <= 20; ++number) {
    StockImport next(count, sender, 1);
    ASSERT_TRUE(Finish(next.Check()).ok());
    ASSERT_EQ(next.rows()[0].key, MakeBatchKey(options, "a", number));
    documents["/v1/operations?idempotency_key=" + next.rows()[0].key] = R"({"state":"COMMITTED"})";
  }
}

TEST_F(Import, ASaleAfterTheCheckIsSubtractedToo) {
  const StockFile count = *ParseStockFile("sku,qty\na,9\n", {.as_of = WallTime()});
  documents["/v1/items/a"] = kFiveReserved;
  StockImport late(count, sender, 1);
  ASSERT_TRUE(Finish(late.Check()).ok());
  documents["/v1/ledger?item=a&since=1970-01-01T00:00:00.000Z&sort=newest&limit=200&page="] =
      R"({"entries":[{"operation":"o","kind":"confirm","at":"2026-03-01T12:00:00.000Z","order":{},
          "changes":[{"item":"a","shard":0,"reserved":-3,"available":1,"sold":2},
                     {"item":"b","shard":0,"reserved":-1,"sold":1}]}]})";
  ASSERT_TRUE(Finish(late.Apply()).ok());
  EXPECT_EQ(posts[0].json, R"({"quantity":7,"metadata":{"as_of":"1970-01-01T00:00:00.000Z",)"
                           R"("file_quantity":"9"}})");
}

TEST_F(Import, ACountAfterTheCheckWinsToo) {
  const StockFile count = *ParseStockFile("sku,qty\na,9\n", {.as_of = WallTime()});
  documents["/v1/items/a"] = kFiveReserved;
  StockImport late(count, sender, 1);
  ASSERT_TRUE(Finish(late.Check()).ok());
  documents["/v1/ledger?item=a&since=1970-01-01T00:00:00.000Z&sort=newest&limit=200&page="] =
      R"({"entries":[{"operation":"o","kind":"count","at":"2026-03-01T12:00:00.000Z","changes":[]}]})";
  ASSERT_TRUE(Finish(late.Apply()).ok());
  EXPECT_TRUE(posts.empty());
  EXPECT_EQ(late.rows()[0].skip_reason, SkipReason::kOvertaken);
}

TEST_F(Import, UnitsThatAreReleasedAfterTheCheckOfAnExportDoNotGoOnSale) {
  const StockFile sold_out =
      *ParseStockFile("Handle,Variant SKU,Variant Inventory Qty\na,a,0\n", {});
  documents["/v1/items/a"] = kFiveReserved;
  StockImport late(sold_out, sender, 1);
  ASSERT_TRUE(Finish(late.Check()).ok());
  documents["/v1/items/a"] = R"({"available":3,"reserved":2,"shards":[{}]})";
  ASSERT_TRUE(Finish(late.Apply()).ok());
  EXPECT_EQ(posts.at(0).json, R"({"quantity":2,"metadata":{"file_quantity":"0"}})");
}

TEST_F(Import, RetriesAnOpenOutcomeWithTheSameKey) {
  const std::vector<AdminResponse> first = {{0, UnknownOutcomeError("lost")},
                                            Reply(202),
                                            {409, InternalError("still running")},
                                            {504, UnknownOutcomeError("timeout")}};
  std::map<std::string, std::size_t> attempts;
  on_post = [&](const AdminRequest& request) {
    const std::size_t attempt = attempts[request.idempotency_key]++;
    return attempt < first.size() ? first[attempt] : Reply(201);
  };
  ASSERT_TRUE(Finish(import.Check()).ok());
  ASSERT_TRUE(Finish(import.Apply()).ok());
  EXPECT_EQ(attempts.size(), 3U);
  EXPECT_EQ(posts.size(), 15U);
}

TEST_F(Import, AnOperationThatStaysPendingIsNotReportedAsImported) {
  on_post = [](const AdminRequest& /*any*/) { return Reply(202); };
  ASSERT_TRUE(Finish(import.Check()).ok());
  EXPECT_EQ(Finish(import.Apply()).error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(import.Count(RowProgress::kReady), 3U);
}

TEST_F(Import, ContinuesAfterARefusedRowButNotAfterARefusedCaller) {
  on_post = [this](const AdminRequest& /*any*/) {
    return posts.size() == 1 ? AdminResponse{422, InternalError("too few")}
                             : AdminResponse{403, PermissionDeniedError("read-only")};
  };
  ASSERT_TRUE(Finish(import.Check()).ok());
  EXPECT_EQ(Finish(import.Apply()).error().message, "line 3: read-only");
  EXPECT_EQ(import.rows()[0].problem, "too few");
  EXPECT_EQ(import.Count(RowProgress::kReady), 2U);
}

TEST_F(Import, AStopWaitsForTheRequestsInFlight) {
  ASSERT_TRUE(Finish(import.Check()).ok());
  Task<Status> applying = import.Apply();
  import.Stop(UnavailableError("interrupted"));
  EXPECT_EQ(Finish(std::move(applying)).error().message, "interrupted");
  EXPECT_EQ(import.Count(RowProgress::kImported), 2U);
  EXPECT_EQ(posts.size(), 2U);
}

TEST_F(Import, AServiceThatNeverRespondedIsNotRetried) {
  respond = [](const AdminRequest& /*any*/) { return AdminResponse{0, UnavailableError("down")}; };
  EXPECT_FALSE(Finish(import.Check()).ok());
  EXPECT_EQ(MonotonicNow(), BootTime(Millis(1)));
  EXPECT_FALSE(import.MayApply());
}

constexpr const char* kSalePage = R"({"next_page":"p2","entries":[{"operation":"op1","kind":"buy",
  "at":"2026-03-01T12:00:00.000Z","principal":"shop","note":"=1",
  "order":{"id":"op1","currency":"EUR","reference":"R1","metadata":{"k":"v"},"lines":[
    {"item":"a","quantity":3,"unit_price":10},{"item":"b","quantity":1,"unit_price":1},
    {"item":"b","quantity":1,"unit_price":2}]},
  "postings":[{"account":"receivable","amount":33},{"account":"sales","amount":-33}],
  "changes":[{"item":"a","shard":0,"available":-1,"sold":1},
    {"item":"a","shard":1,"available":-2,"sold":2},{"item":"b","shard":0,"available":-2,"sold":2}]}]})";
constexpr const char* kLastPage =
    R"({"damaged":["d1"],"entries":[{"operation":"op2","kind":"future",
  "at":"2026-03-02T00:00:00.000Z","principal":"","epoch":2,"postings":[],"changes":[]}]})";

class Export : public ScriptedService {
 public:
  Export() {
    respond = [this](const AdminRequest& request) {
      if (!has_index && request.target.find("sort=") != std::string::npos) {
        return AdminResponse{400, InvalidArgument("sort", "", "run `setup`")};
      }
      return Reply(200, request.target.ends_with("&page=p2") ? kLastPage : kSalePage);
    };
  }
  Result<ExportSummary> RunExport(const ExportOptions& options) {
    return Finish(ExportLedger(sender, options, [this](const std::string& piece) {
      pieces.push_back(piece);
      return Status();
    }));
  }

  bool has_index = true;
  std::vector<std::string> pieces;
};

TEST_F(Export, WritesEachPageAsRowsOfItemsAndPostings) {
  const Result<ExportSummary> summary = RunExport({});
  ASSERT_EQ(pieces.size(), 2U);
  std::string expected;
  for (const char* detail : {"stock,a,0,-3,0,3,0,10,,", "stock,b,0,-2,0,2,0,,,",
                             "posting,,,,,,,,receivable,33", "posting,,,,,,,,sales,-33"}) {
    expected += std::string("2026-03-01,2026-03-01T12:00:00.000Z,buy,") + detail +
                R"(,EUR,,R1,,'=1,"{""k"":""v""}",,shop,op1,op1,0,,2)" + "\r\n";
  }
  EXPECT_EQ(pieces[0].substr(pieces[0].find('\n') + 1), expected);
  EXPECT_EQ(pieces[1],
            "2026-03-02,2026-03-02T00:00:00.000Z,future,none,,,,,,,,,,,,,,,,,,,op2,2,,\r\n");
  EXPECT_EQ(summary->entries, 2U);
  EXPECT_EQ(summary->first_damaged, "d1");
}

TEST_F(Export, OneItemComesWithoutTheRestOfItsOrders) {
  ASSERT_TRUE(RunExport({.item = "b"}).ok());
  EXPECT_EQ(std::count(pieces[0].begin(), pieces[0].end(), '\n'), 2);
  EXPECT_NE(pieces[0].find(",stock,b,"), std::string::npos);
}

TEST_F(Export, ScansAStoreWithoutListsUnlessATimeIsGiven) {
  has_index = false;
  EXPECT_EQ(RunExport({.since = "2026-03-01"}).error().message, "run `setup`");
  EXPECT_TRUE(pieces.empty());
  const Result<ExportSummary> summary = RunExport({});
  EXPECT_FALSE(summary->sorted);
  EXPECT_EQ(summary->entries, 2U);
}

}  // namespace
}  // namespace holdfast::orders
