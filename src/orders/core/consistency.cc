// Runs the two consistency checks, and provides the table scan and the repair writes that both use.
#include "orders/core/consistency.h"

#include "common/base/log.h"

namespace holdfast::orders {

Task<Result<ConsistencyReport>> ConsistencyChecker::Check() {
  return RunBothChecks(false);
}

Task<Result<ConsistencyReport>> ConsistencyChecker::Repair() {
  Result<ConsistencyReport> before = co_await RunBothChecks(true);
  if (!before.ok() || before->repaired == 0) {
    co_return before;
  }
  Result<ConsistencyReport> after = co_await RunBothChecks(false);
  if (after.ok()) {
    after->repaired = before->repaired;
  }
  co_return after;
}

Task<> ConsistencyChecker::CheckStockForever(PollSchedule& schedule, Duration every) {
  HF_CHECK(every > Duration(0), "the interval between checks is positive");
  for (;;) {
    co_await env_.Pause(every);
    if (!schedule.IsLeader()) {
      metrics_.drift.reset();  // The leader reports a newer value.
      continue;
    }
    ConsistencyReport report;
    const Status counted = co_await CheckStock(false, report);
    if (counted.ok() && !report.balanced) {
      HF_CHECK(!report.problems.empty(), "an unbalanced report lists a problem");
      log::Error("stock and ledger differ drift={} key={} detail={}", report.drift,
                 Quoted(report.problems.front().key), Quoted(report.problems.front().detail));
    }
  }
}

Task<Result<ConsistencyReport>> ConsistencyChecker::RunBothChecks(bool repair) {
  const CheckOptions options{role_, repair};
  ConsistencyReport report;
  Status status = co_await CrossCheckEntries(store_, env_, options, report);
  if (status.ok()) {
    status = co_await CheckStock(repair, report);
  }
  if (!status.ok()) {
    co_return status.error();
  }
  HF_CHECK(repair || report.repaired == 0, "a check writes nothing");
  co_return report;
}

Task<Status> ConsistencyChecker::CheckStock(bool repair, ConsistencyReport& report) {
  const CheckOptions options{role_, repair};
  Status status = co_await RecountStock(store_, options, report);
  if (status.ok()) {
    metrics_.drift = report.drift;
    metrics_.checked = env_.NowMillis();
  }
  co_return status;
}

Task<Status> ScanTable(StoreClient& store, Table table, const RecordVisitor& visit) {
  PageQuery query{.table = table, .limit = 250};
  do {
    Result<StoreResponse> page = co_await ReadPage(store, Cause::kConsistency, query);
    if (!page.ok()) {
      co_return page.error();
    }
    for (const Record& record : page->records) {
      visit(record);
    }
    query.after = std::move(page->next);
  } while (!query.after.empty());
  co_return Status();
}

Task<Status> ApplyRepairs(StoreClient& store, const std::vector<Write>& writes,
                          ConsistencyReport& report) {
  for (const Write& write : writes) {
    RetryContext retry(store);
    const StoreRequest request = write;
    const StoreResult result = co_await retry.Send(Cause::kConsistency, request);
    if (!result.done() && result.outcome != StoreOutcome::kGuardFailed) {
      co_return result.error();
    }
    ++report.repaired;
  }
  co_return Status();
}

}  // namespace holdfast::orders
