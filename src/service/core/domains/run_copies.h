// The part of the core that carries a domain's records of runs from one epoch to the next (rule G7
// in docs/internals/protocols/regions.md).
//
// A log can have records of a domain that it does not serve: the owner of a planned move has copied
// them here, or they have stayed when the domain ended here. If the next epoch that the log learns
// of is its own, it begins with these records. Otherwise they are dropped.
//
// Records are copied in the order of their numbers while the owner keeps serving, so one number
// says how far a copy has come. That cannot express a removal, which instead raises the *version*
// of the owner's records and so starts the copy again. Not thread-safe; Domains and Machine drive
// it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/domains/messages.h"
#include "service/core/runs/runs.h"

namespace holdfast::core {

class RunCopies final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = kRunCopiesLevel;

  RunCopies(Namespaces& namespaces, Runs& runs) : namespaces_(namespaces), runs_(runs) {}

  // These return how many records the log has of a namespace, and of a whole domain.
  std::uint64_t CountIn(std::string_view name_space) const;
  std::uint64_t Count(std::string_view domain) const;
  // Whether a record that has not expired makes a job in this namespace done.
  bool RemembersRunIn(std::string_view name_space) const;
  // Whether the successor must confirm a copy. Even without records it must, if it may still have
  // some that have been removed here.
  bool NeedsCopy(std::string_view domain) const;
  // Returns the version of the records of a domain that this log serves or has released.
  std::uint64_t VersionOf(std::string_view domain) const;
  // Returns the next piece of a copy that has the records up to the number `after`.
  std::vector<CopiedRun> ReadPiece(std::string_view domain, std::uint64_t after,
                                   Timestamp now) const;
  // Whether the domain has a record whose number is above `after`.
  bool HasRunsAfter(std::string_view domain, std::uint64_t after) const;

  // Outdates all copies of an active domain's records. It does nothing for an empty name.
  void Invalidate(const Context& context, std::string_view domain);
  // Keeps the records of a domain whose namespaces are about to close.
  void Retain(const Context& context, const DomainEpoch& domain);
  // Stores a piece of the records of a domain that another region owns.
  RunsImported Import(Context& context, const Domain& domain, const ImportRuns& piece);
  // Gives a domain that begins here the records that the log has of it.
  void Adopt(const Context& context, const Domain& domain);
  // Drops the records of each domain that has begun another epoch elsewhere, or no longer exists.
  void DropOutdated(const Topology& topology);

  void AddPromises(Promises& /*promises*/) const override {}
  // Domains ends every domain, so the backup's records are retained for its next epoch.
  void OnRecovery(Context& /*context*/) override {}

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  struct Copy {
    // The epoch that the records come from, or 0 while the domain is active here.
    std::uint64_t epoch = 0;
    // An index in the log of that epoch's owner, or 0 if no record was ever removed or carried.
    std::uint64_t version = 0;
    // For another region's records, the highest of its numbers that has arrived.
    std::uint64_t through = 0;
  };

  std::vector<std::string> ListPinnedNames(std::string_view domain) const;
  // Returns the IDs of the domain's open namespaces, or else those of its pins.
  std::vector<NamespaceId> ListNamespaces(std::string_view domain) const;
  // Forgets the domain's records, except for those of the namespaces that are to be kept.
  void DropRecords(std::string_view domain, const std::vector<DomainNamespace>& kept = {});

  Namespaces& namespaces_;
  Runs& runs_;
  absl::btree_map<std::string, Copy, std::less<>> copies_;  // By domain.
};

}  // namespace holdfast::core
