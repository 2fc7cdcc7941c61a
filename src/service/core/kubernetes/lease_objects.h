// The part of the core state machine that stores the Lease objects of Kubernetes. The lock of the
// same name decides who holds an object: a write that names a holder acquires or renews that lock,
// and the object loses its holder when the lock's lease ends.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "service/core/kubernetes/lease_changes.h"
#include "service/core/kubernetes/messages.h"
#include "service/core/kubernetes/recent_holders.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

class LeaseObjects final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = KubernetesMessages::kFirstLevel;
  // The number of deleted objects whose count of transitions is remembered.
  static constexpr std::size_t kDeletedKept = 4096;

  LeaseObjects(Namespaces& namespaces, Locks& locks) : namespaces_(namespaces), locks_(locks) {}

  Outcome Run(Context& context, const Origin& from, const WriteLease& command);
  LeaseChanged Run(Context& context, const Origin& from, const DeleteLease& command);
  // Rejects a duration that the namespace does not allow, and a release that may come from a former
  // holder. A release has the version of a committed write, so this state includes that write.
  Status Admit(const Look& look, const std::string& principal, const WriteLease& command) const;

  LeasesView Answer(const Look& look, const ReadLeases& query) const;
  LeaseChangesView Answer(const Look& look, const ReadLeaseChanges& query) const;

  // Applies the batch's grants and ends of locks to their objects, and removes the objects of
  // namespaces that no longer exist.
  void OnBatchEnd(Context& context) override;

  // The locks keep to the namespace's ttl_max, so the promises of Locks cover them.
  void AddPromises(Promises& /*promises*/) const override {}
  // A restored lease cannot be renewed while grants are blocked (Locks::MayExtend), and expires
  // within that time.
  void OnRecovery(Context& context) override;

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  struct Entry {
    LeaseObject object;
    // The version of the last write, if nothing but the end of its lease has changed the object
    // since. An API server would still accept that version, so it is accepted here too.
    std::uint64_t version_before_end = 0;

    bool IsHeld() const { return !object.content.holder.empty() || object.other_holder; }
    bool Matches(const LeasePreconditions& expected) const;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;
  struct Table {
    NamespaceId id = 0;
    Entries entries;
  };
  struct Deleted {
    NamespaceId id = 0;
    std::string name;
    std::uint32_t transitions = 0;
  };

  const Entry* Find(NamespaceId id, const std::string& name) const;
  Entry* Find(NamespaceId id, const std::string& name);
  // Brings the lock and its object up to the present, and returns the lock's holder.
  std::optional<Locks::Hold> Settle(Context& context, NamespaceId id, const std::string& name);
  void FollowLock(Context& context, NamespaceId id, Entry& entry);
  void RemoveClosedNamespaces();

  // Whether a process other than the holder may still believe that it holds the object.
  bool MayHaveFormerHolder(const Look& look, const LeaseObject& object,
                           const Locks::Hold& hold) const;
  std::optional<LeaseResult> WhyNotWrite(Context& context, const Origin& from,
                                         const WriteLease& command);
  Outcome Acquire(Context& context, const Origin& from, const WriteLease& command, Duration ttl);
  void Store(Context& context, const Origin& from, const WriteLease& command,
             LeaseChanged& changed);
  Entry& Create(Context& context, NamespaceId id, const WriteLease& command);
  // Gives the object the next version, and keeps the change for watches.
  void Publish(NamespaceId id, LeaseChange::Kind kind, LeaseObject& object,
               std::optional<std::string> labels_before = {});
  LeaseChanged Refuse(const Look& look, const std::string& name, LeaseResult result) const;

  // Returns the object as of `look`, or one that stands for a lock that is held without an object.
  std::optional<LeaseObject> ViewObject(const Look& look, const std::string& name) const;
  // Returns the epoch of the namespace's domain, or 0 if it has none or does not exist.
  std::uint64_t EpochOf(NamespaceId id) const;

  Namespaces& namespaces_;
  Locks& locks_;
  // The key is the namespace's name, so that a list of all objects has a stable order.
  std::map<std::string, Table, std::less<>> tables_;
  std::size_t size_ = 0;
  std::deque<Deleted> deleted_;  // The oldest comes first.
  LeaseChanges changes_;
  RecentHolders recent_holders_;
};

}  // namespace holdfast::core
