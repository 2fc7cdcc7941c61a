// The steps that planners choose. Each can be repeated, so a command may be interrupted anywhere.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "admin/plan/facts.h"

namespace holdfast::admin {

struct Wait {
  // What the command does when the time is over.
  enum class Expiry : std::uint8_t {
    kTimeOut,  // It fails, and nothing is under way.
    kRefuse,   // It fails with `reason` as its message.
    kUnknown,  // It fails, but the change goes on.
    kSucceed,  // The wait was only a courtesy. It must be the last step.
  };

  std::string goal;    // It completes "wait until".
  std::string reason;  // What is still missing.
  Expiry expiry = Expiry::kTimeOut;
  std::optional<Duration> limit = {};  // It applies if it is shorter than the command's timeout.
};

// These steps go to the supervisors of a cluster.
struct StoreRecord {
  Record record;
  std::string purpose;
};
struct GrantPermit {
  Machine machine;
  std::string volumes;
  // A running cluster. The new one must have no more rights in its files, and takes over its
  // memory of tokens that were deleted from them.
  std::optional<std::string> model;
};
struct StoreMachines {
  Machines machines;
};
struct RemoveMember {
  Machine machine;
  std::uint64_t id = 0;
};
struct RenewCertificates {
  Machine machine;
};
// The stages in which a machine goes over to new CAs. The numbers are those of --stop-after.
enum class CaStage : std::uint8_t { kNone, kTrustsNew, kHasNewKeys, kRefusesOld, kHasNewApiKeys };
struct InstallCredentials {
  Machine machine;
  CaStage stage = CaStage::kNone;  // kNone only restarts a machine that has new files.
};

// These steps go to the API of a cluster.
enum class IdentityCall : std::uint8_t { kAdd, kSet, kRemove, kImport, kAddToken, kRevokeToken };
struct ChangeIdentity {
  IdentityCall call = IdentityCall::kAdd;
  client::IdentityRequest request;
};
struct RevokeTokens {
  std::vector<std::string> hashes;
};
struct RemoveFromTier {
  std::string region;
  std::string reason;
};

// These steps change the administrator's folder.
struct UpdateFolder {
  Machines machines;  // The folder gets the cluster too if it lacks it.
};
struct RecordFounding {};
struct RetireRegion {};
struct WriteMachineFolders {
  Machines wanted;
  Machines fresh;
  std::string like;  // The machine whose settings to copy, or an empty string.
};
struct WriteRegionFolders {
  Machines machines;
};
struct AskToInstall {
  Machines machines;
};
struct TrustAuthorities {
  Machine machine;  // The folder trusts all CAs that this machine trusts.
};
struct BeginAuthority {
  std::string name;
};
struct SwitchOwnCertificate {
  std::string name;
};
struct FinishAuthority {
  std::string name;
};

struct Step {
  using Action =
      std::variant<Wait, StoreRecord, GrantPermit, StoreMachines, RemoveMember, RenewCertificates,
                   InstallCredentials, ChangeIdentity, RevokeTokens, RemoveFromTier, UpdateFolder,
                   RecordFounding, RetireRegion, WriteMachineFolders, WriteRegionFolders,
                   AskToInstall, TrustAuthorities, BeginAuthority, SwitchOwnCertificate,
                   FinishAuthority>;

  template <typename... Kinds>
  bool Is() const {
    return (std::holds_alternative<Kinds>(action) || ...);
  }
  // Returns the step as an imperative sentence, without its cluster.
  std::string Describe() const;
  // Puts the cluster in front of that. The text tells the steps of one command apart.
  std::string Identify() const {
    return cluster.empty() ? Describe() : cluster + ": " + Describe();
  }

  std::string cluster;
  Action action;
  std::string notice = {};  // The operator is told this before the step.
};

// Whether a step that has failed with this error is worth planning again.
bool MaySucceedLater(const Error& error);

// What a step has returned.
struct Effect {
  client::IdentityResult identity = {};
  client::SteerResult steered = {};
  bool keeps_api_certificate = false;  // A renewal has left it alone, because it is the user's.
  std::vector<std::string> notes = {};
};

// The steps that remain, as far as they can be foreseen. Only the first is taken before the planner
// makes a new plan, and `--dry-run` prints them all.
class Plan {
 public:
  // `taken` identifies the steps of this command that have succeeded, and must outlive the plan.
  explicit Plan(const std::set<std::string>& taken) : taken_(taken) {}

  // Returns a plan for the same command, without any step.
  Plan CreateEmpty() const { return Plan(taken_); }

  void Add(Step step) { steps_.push_back(std::move(step)); }
  // Adds a step whose effect cannot be observed, unless it has been taken.
  void AddOnce(Step step);
  // Adds nothing if the wait has no reason.
  void AddWait(const ClusterFacts& cluster, Wait wait);
  // Adds the step that stores `record`, unless the cluster has it or keeps no record.
  void AddRecord(const ClusterFacts& cluster, Record record, std::string purpose);

  // Makes each step so far its own notice, so that the operator sees them before they are taken.
  void AnnounceAll();

  bool WasTaken(const Step& step) const { return taken_.contains(step.Identify()); }
  bool has_begun() const { return !taken_.empty(); }
  bool empty() const { return steps_.empty(); }
  const std::vector<Step>& steps() const { return steps_; }

 private:
  const std::set<std::string>& taken_;
  std::vector<Step> steps_;
};

}  // namespace holdfast::admin
