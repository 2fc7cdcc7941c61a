// Retains, imports and adopts the records of runs of domains that change their owner.
#include "service/core/domains/run_copies.h"

#include <algorithm>
#include <functional>
#include <ranges>

#include "common/base/check.h"

namespace holdfast::core {
namespace {

// With the count, this keeps a piece well below the size of one entry of the log.
constexpr std::size_t kTextBytesPerPiece = std::size_t{256} << 10U;

}  // namespace

std::vector<std::string> RunCopies::ListPinnedNames(std::string_view domain) const {
  const Runs::Pins& pins = runs_.pins();
  std::vector<std::string> names;
  for (auto at = pins.lower_bound(std::string(domain) + '.');
       at != pins.end() && DomainOf(at->first) == domain; ++at) {
    names.push_back(at->first);
  }
  return names;
}

std::vector<NamespaceId> RunCopies::ListNamespaces(std::string_view domain) const {
  std::vector<NamespaceId> ids = namespaces_.OfDomain(domain);
  if (ids.empty()) {
    for (const std::string& name : ListPinnedNames(domain)) {
      ids.push_back(runs_.pins().at(name));
    }
  }
  return ids;
}

std::uint64_t RunCopies::CountIn(std::string_view name_space) const {
  const NamespaceId id = namespaces_.Find(name_space);
  return id == 0 ? 0 : runs_.Count(id);
}

std::uint64_t RunCopies::Count(std::string_view domain) const {
  std::uint64_t count = 0;
  for (const NamespaceId id : ListNamespaces(domain)) {
    count += runs_.Count(id);
  }
  return count;
}

bool RunCopies::RemembersRunIn(std::string_view name_space) const {
  const NamespaceId id = namespaces_.Find(name_space);
  return id != 0 && runs_.HasUnexpired(id);
}

bool RunCopies::NeedsCopy(std::string_view domain) const {
  return VersionOf(domain) != 0 || Count(domain) > 0;
}

std::uint64_t RunCopies::VersionOf(std::string_view domain) const {
  const auto copy = copies_.find(domain);
  return copy == copies_.end() ? 0 : copy->second.version;
}

std::vector<CopiedRun> RunCopies::ReadPiece(std::string_view domain, std::uint64_t after,
                                            Timestamp now) const {
  return runs_.Export(ListNamespaces(domain), after, kRunsPerPieceMax, kTextBytesPerPiece, now);
}

bool RunCopies::HasRunsAfter(std::string_view domain, std::uint64_t after) const {
  return !runs_.Export(ListNamespaces(domain), after, 1, kTextBytesPerPiece, {}).empty();
}

void RunCopies::Invalidate(const Context& context, std::string_view domain) {
  if (!domain.empty() && !context.Follows(OldRule::kRunsEndWithEpoch)) {
    copies_[std::string(domain)].version = context.index;
  }
}

void RunCopies::Retain(const Context& context, const DomainEpoch& domain) {
  if (context.Follows(OldRule::kRunsEndWithEpoch) || !NeedsCopy(domain.name)) {
    return;
  }
  copies_[domain.name].epoch = domain.epoch;
  for (const NamespaceId id : namespaces_.OfDomain(domain.name)) {
    runs_.Pin(id);
  }
}

RunsImported RunCopies::Import(Context& context, const Domain& domain, const ImportRuns& piece) {
  HF_CHECK(namespaces_.OfDomain(domain.name).empty(), "an active domain imports no records");
  Copy& copy = copies_[domain.name];
  if (copy.epoch != domain.epoch || copy.version < piece.version) {
    DropRecords(domain.name);
    copy = {.epoch = domain.epoch, .version = piece.version};
  }
  if (copy.version > piece.version) {
    return {"it has a newer copy"};
  }
  if (piece.after > copy.through) {
    return {.through = copy.through};  // The owner has to go back to what this log has.
  }
  for (const CopiedRun& record : piece.runs) {
    if (record.number <= copy.through) {
      continue;
    }
    if (!runs_.pins().contains(record.name_space)) {
      if (FindByName(domain.namespaces, record.name_space) == nullptr) {
        return {"its log does not show the namespace " + record.name_space + " yet"};
      }
      // The records need an entry in the table of namespaces, but no client may find it.
      namespaces_.Open(record.name_space, {}, {});
      const NamespaceId id = namespaces_.Find(record.name_space);
      runs_.Pin(id);
      namespaces_.Close(id);
    }
    if (!runs_.Import(context, record)) {
      return {"it has no room for more records"};
    }
    copy.through = record.number;
  }
  return {.through = copy.through};
}

// After a promotion the copy may be incomplete or old. A record stays true for ever, so it is still
// better than none. The new version makes later moves replace what other logs may have kept.
void RunCopies::Adopt(const Context& context, const Domain& domain) {
  if (const auto copy = copies_.find(domain.name); copy != copies_.end()) {
    copy->second = {.version = context.index};
    DropRecords(domain.name, domain.namespaces);
  }
}

void RunCopies::DropOutdated(const Topology& topology) {
  absl::erase_if(copies_, [&](const auto& entry) {
    const auto& [name, copy] = entry;
    const Domain* domain = topology.FindDomain(name);
    const bool is_outdated = copy.epoch != 0 && (domain == nullptr || domain->epoch != copy.epoch);
    if (is_outdated) {
      DropRecords(name);
    }
    return is_outdated;
  });
}

void RunCopies::DropRecords(std::string_view domain, const std::vector<DomainNamespace>& kept) {
  for (const std::string& name : ListPinnedNames(domain)) {
    if (FindByName(kept, name) == nullptr) {
      runs_.Unpin(name);
    }
  }
}

void RunCopies::Save(Saver& saver) const {
  saver(static_cast<std::uint64_t>(copies_.size()));
  for (const auto& [domain, copy] : copies_) {
    saver(domain, copy.epoch, copy.version, copy.through);
  }
  saver(runs_.pins() | std::views::values | std::ranges::to<std::vector>());
}

void RunCopies::Load(ArchiveReader& reader, Timers& /*timers*/) {
  std::uint64_t count = 0;
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::string domain;
    reader(domain);
    Copy& copy = copies_[domain];
    reader(copy.epoch, copy.version, copy.through);
  }
  std::vector<NamespaceId> pinned;
  reader(pinned);
  for (const NamespaceId id : pinned) {
    if (!namespaces_.Exists(id) || !namespaces_.At(id).deleted) {
      return reader.Fail();
    }
    runs_.Pin(id);
  }
}

std::string RunCopies::FindInconsistency(const Timers& /*timers*/,
                                         const EpochFloors& /*floors*/) const {
  for (const auto& [name, id] : runs_.pins()) {
    const auto copy = copies_.find(DomainOf(name));
    if (copy == copies_.end() || !namespaces_.At(id).deleted) {
      return "the records of runs of " + name + " are pinned without a reason";
    }
    if ((copy->second.epoch == 0) != (namespaces_.Find(name) != 0)) {
      return "the records of runs of " + name + " are neither in use nor kept for an epoch";
    }
  }
  return {};
}

}  // namespace holdfast::core
