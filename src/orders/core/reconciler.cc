#include "orders/core/reconciler.h"

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/value_text.h"
#include "orders/core/audit_log.h"
#include "orders/core/json.h"
#include "orders/core/operation_runner.h"
#include "orders/core/open_index.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kPassMax = 100;
// What waits for people is tried too, since they may have mended its cause; but less often.
constexpr int kAsideRarer = 60;

// Nothing: the record needs nothing.
using Finding = Result<std::optional<Decision>>;

// Nothing is done that has no row.
Task<Status> Announce(Shop& shop, const std::string& id_or_hash, const Decision& decision,
                      const std::string& by) {
  const AuditRow row{.by = by, .decision = NameOf(decision.action), .why = decision.why};
  Status written = co_await WriteAudit(shop, id_or_hash, row);
  shop.meter.decisions[row.decision] += written.ok() ? 1 : 0;
  co_return written;
}

Task<Result<Operation>> CarryOut(Shop& shop, const Operation& operation, const Decision& decision,
                                 const std::string& by) {
  const Status announced = co_await Announce(shop, operation.id, decision, by);
  if (!announced.ok()) {
    co_return announced.error();
  }
  const Failure failure{by == kByReconciler ? "TOO_LATE" : "GIVEN_UP", decision.why};
  const Task<Operation> work = decision.action == Action::kFail
                                   ? GiveUp(shop, operation, failure, by)
                                   : GoOn(shop, operation, by);
  Operation after = co_await work;
  log::Info("decided operation={} by={} decision={} state={} traceparent={}", after.id, Quoted(by),
            NameOf(decision.action), NameOf(ShownState(shop, after)),
            after.traceparent.empty() ? "-" : after.traceparent);
  co_return after;
}

// A record that cannot be understood.
Task<Finding> SetAside(Shop& shop, const Key& key, const Record& record, const Error& damage,
                       bool dry_run) {
  const Decision decision{Action::kSetAside, key.id, damage.message};
  if (TextOf(record, kLane) == kAside) {
    co_return Finding(std::nullopt);
  }
  if (!dry_run) {
    log::Error("a record needs people why={}", Quoted(damage.message));
    const Status announced = co_await Announce(shop, key.id, decision, kByReconciler);
    if (!announced.ok()) {
      co_return announced.error();
    }
    Errand errand(shop);
    const Question write = LaneWrite(key, kAside, damage.message);
    co_await errand.Send(Cause::kAudit, write);
  }
  co_return Finding(decision);
}

Task<Finding> LookAtOperation(Shop& shop, const Key& key, const Record& record, bool dry_run) {
  const Result<Operation> operation = OperationOf(record);
  if (!operation.ok()) {
    co_return co_await SetAside(shop, key, record, operation.error(), dry_run);
  }
  if (ShownState(shop, *operation) != State::kReconciling) {
    co_return Finding(std::nullopt);
  }
  Decision decision{Action::kGoOn, operation->id, "pending since " + TimeText(operation->begun)};
  // An expiry that was given up could never be begun again (O8).
  if (operation->is_of_a_caller() && shop.Now() - operation->begun >= shop.settings.give_up_after) {
    decision.action = Action::kFail;
    decision.why = "not finished within " + FormatDuration(shop.settings.give_up_after);
  }
  if (!dry_run) {
    const Result<Operation> after = co_await CarryOut(shop, *operation, decision, kByReconciler);
    if (!after.ok()) {
      co_return after.error();
    }
    decision.state = ShownState(shop, *after);
  }
  co_return Finding(decision);
}

Task<Finding> LookAtOrder(Shop& shop, const Key& key, const Record& record, bool dry_run) {
  const Result<Order> order = OrderOf(record);
  if (!order.ok()) {
    co_return co_await SetAside(shop, key, record, order.error(), dry_run);
  }
  if (order->state != OrderState::kHeld || order->expires > shop.Now()) {
    co_return Finding(std::nullopt);
  }
  // The same for all who find it so.
  const Wish wish{.key = fmt::format("expire/{}/{}", order->id, order->seq),
                  .request = {.kind = Kind::kExpire, .order = order->id}};
  const std::string hash = HashOfKey(wish.principal, wish.key);
  Errand errand(shop);
  const Result<Record> begun = co_await errand.Read(Cause::kSweep, OperationKey(hash));
  if (!begun.ok() || !begun->empty()) {  // then it is one of the open operations
    co_return begun.ok() ? Finding(std::nullopt) : begun.error();
  }
  Decision decision{Action::kExpire, order->id, "held until " + TimeText(order->expires)};
  if (!dry_run) {
    const Status announced = co_await Announce(shop, hash, decision, kByReconciler);
    if (!announced.ok()) {
      co_return announced.error();
    }
    const Outcome outcome = co_await Submit(shop, wish, kByReconciler);
    decision.state = outcome.operation.state;
  }
  co_return Finding(decision);
}

Task<Finding> LookAt(Shop& shop, Table table, const std::string& id, bool dry_run) {
  const Key key{table, id};
  Errand errand(shop);
  const Result<Record> record = co_await errand.Read(Cause::kSweep, key);
  if (!record.ok() || record->Find(kLane) == nullptr) {
    co_return record.ok() ? Finding(std::nullopt) : record.error();
  }
  const auto look = table == Table::kOrders ? LookAtOrder : LookAtOperation;
  co_return co_await look(shop, key, *record, dry_run);
}

// A part of the index that the reconciler walks.
struct Beat {
  Table table;
  Sweep sweep;
  Duration every;
  Duration overdue{0};
};

std::vector<Beat> BeatsOf(Shop& shop) {
  std::vector<Beat> beats;
  // Orders first: each needs one decision, while an operation may need one in every pass.
  for (const Table table : {Table::kOrders, Table::kOperations}) {
    beats.push_back({table, Sweep(shop, table, Lanes()), shop.settings.look_every});
    beats.push_back({table, Sweep(shop, table, {kAside}), kAsideRarer * shop.settings.look_every});
  }
  return beats;
}

Task<std::vector<Finding>> Pass(Shop& shop, Beat& beat, std::size_t limit, bool dry_run) {
  const WallTime until =
      shop.Now() - beat.overdue -
      (beat.table == Table::kOrders ? Duration(0) : shop.settings.reconcile_after);
  const Result<std::vector<std::string>> ids = co_await beat.sweep.Next(until, limit);
  if (!ids.ok()) {
    co_return std::vector<Finding>(1, ids.error());
  }
  std::vector<Task<Finding>> looks;
  for (const std::string& id : *ids) {
    looks.push_back(LookAt(shop, beat.table, id, dry_run));
  }
  co_return co_await All(looks);
}

bool EndedSomething(const Finding& finding) {
  return finding.ok() && finding->has_value() && (*finding)->state >= State::kCommitted;
}

Task<> KeepWalking(Shop& shop, Beat& beat) {
  for (bool more = true;;) {
    beat.overdue = co_await AwaitLook(shop, beat.every, more);
    const std::vector<Finding> findings = co_await Pass(shop, beat, kPassMax, false);
    more = findings.size() == kPassMax &&
           std::any_of(findings.begin(), findings.end(), EndedSomething);
  }
}

}  // namespace

Task<Result<Reconciled>> ReconcileOnce(Shop& shop, std::size_t limit, bool dry_run) {
  Reconciled pass;
  std::vector<Beat> beats = BeatsOf(shop);
  for (Beat& beat : beats) {
    const std::vector<Finding> findings =
        co_await Pass(shop, beat, limit - pass.decisions.size(), dry_run);
    for (const Finding& finding : findings) {
      if (!finding.ok()) {
        pass.whole = finding.error();
      } else if (finding->has_value()) {
        pass.decisions.push_back(**finding);
      }
    }
    if (!pass.whole.ok() && pass.decisions.empty()) {
      co_return pass.whole.error();
    }
  }
  co_return pass;
}

Task<> KeepReconciling(Shop& shop) {
  std::vector<Beat> beats = BeatsOf(shop);
  std::vector<Task<>> walks;
  for (Beat& beat : beats) {
    walks.push_back(KeepWalking(shop, beat));
  }
  co_await All(walks);
  co_return Done();
}

Task<Result<Operation>> Resolve(Shop& shop, const Decision& decision, const std::string& who) {
  Errand errand(shop);
  Result<Operation> operation = co_await ReadOperation(errand, Cause::kLookup, decision.id);
  if (!operation.ok() || operation->has_ended()) {
    co_return operation;
  }
  if (decision.action == Action::kFail && !operation->is_of_a_caller()) {
    co_return InvalidArgument("action", "go_on",
                              "the service began this operation itself, and could not begin it "
                              "again; to end an expiry, release its reservation");
  }
  const std::string by = "operator " + who;
  co_return co_await CarryOut(shop, *operation, decision, by);
}

}  // namespace holdfast::orders
