// Finds operations that were left pending and ends them, and expires reservations. Several
// reconcilers may run at once; that only causes write conflicts. unknown_outcome.cc explains why a
// takeover is safe.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "orders/core/operation_runner.h"
#include "orders/core/poll_schedule.h"

namespace holdfast::orders {

// What the reconciler or an operator does with a record.
enum class Action { kResume, kFail, kExpire, kMarkForReview };
constexpr auto NamesOf(Action /*any*/) {
  return std::array{"go_on", "fail", "expire", "set_aside"};
}

struct Decision {
  Action action = Action::kResume;
  std::string id = {};  // The id of the operation, or for kExpire of the order.
  std::string why = {};
  std::optional<State> state = {};  // The operation's state afterwards. Empty if it was not run.
  static void Fields(auto& self, auto& io) {
    io("action", self.action)("id", self.id).Maybe("state", self.state)("why", self.why);
  }
};

// The result of one pass.
struct ReconcileResult {
  std::vector<Decision> decisions;
  Status status;  // An error if some of the records could not be handled.
};

// Every decision is written to the audit log before it is carried out.
class Reconciler {
 public:
  Reconciler(StoreClient& store, OperationRunner& operations, const RecoveryPolicy& recovery,
             AuditLog& audit, Environment& env, Metrics& metrics)
      : store_(store),
        operations_(operations),
        recovery_(recovery),
        audit_(audit),
        env_(env),
        metrics_(metrics) {}

  // Makes one pass with at most `limit` decisions, including the records that await manual review.
  // With `dry_run` it writes nothing.
  Task<Result<ReconcileResult>> RunOnce(std::size_t limit, bool dry_run);
  // Makes a pass whenever `schedule` allows. The task never finishes.
  Task<> RunForever(PollSchedule& schedule);
  // Carries out an operator's decision, kResume or kFail, whatever the operation's age. The
  // operation may still end differently, or may already have ended.
  Task<Result<Operation>> Resolve(const Decision& decision, const std::string& operator_name);

 private:
  struct Scan;
  // The decision about one record. It is empty if the record needs no action.
  using Finding = Result<std::optional<Decision>>;

  bool IsExpiryPaused() const;
  std::vector<Scan> MakeScans();
  Task<> ScanForever(PollSchedule& schedule, Scan& scan);
  Task<std::vector<Finding>> ScanOnce(Scan& scan, std::size_t limit, bool dry_run);
  Task<Finding> ReconcileRecord(Scan& scan, const std::string& id, bool dry_run);
  Task<Finding> ReconcileOperation(const Key& key, const Record& record, bool dry_run);
  Task<Finding> ReconcileOrder(Scan& scan, const Key& key, const Record& record, bool dry_run);
  Task<Finding> ListAsRestored(const Operation& operation, bool dry_run);
  Task<Finding> MarkForReview(const Key& key, const Record& record, const Error& damage,
                              bool dry_run);
  Task<Result<Operation>> CarryOut(const Operation& operation, const Decision& decision,
                                   const std::string& actor);
  Task<Status> AuditDecision(const std::string& id_or_hash, const Decision& decision,
                             const std::string& actor);

  StoreClient& store_;
  OperationRunner& operations_;
  const RecoveryPolicy& recovery_;
  AuditLog& audit_;
  Environment& env_;
  Metrics& metrics_;
};

}  // namespace holdfast::orders
