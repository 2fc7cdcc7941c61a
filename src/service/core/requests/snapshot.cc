// The snapshot section of Requests, and its self-check.
#include <algorithm>
#include <deque>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/requests/record_runs.h"
#include "service/core/requests/requests.h"

namespace holdfast::core {
namespace {

// The count of records in a damaged snapshot must not take much memory.
constexpr std::uint64_t kReservedMax = 4'000'000;

void WriteRecord(Saver& saver, const Namespaces::Principals& principals, const Record& record) {
  saver(principals.at(record.tenant), record.request_id, record.fingerprint, record.kind,
        record.code, record.token, record.capability, record.waiter, record.sequence,
        record.canceller, record.expires_at);
}

}  // namespace

// Namespaces in order of their ids; in each, records oldest first, then clients most idle first. A
// client names its records by their position in the namespace's list, since the order of a client's
// list is its own.
void Requests::Save(Saver& saver) const {
  const std::uint64_t sections = Planted(Bug::kSnapshotForgetsRequests) ? 0 : ages_.size();
  saver(sections);
  if (sections == 0) {
    return;
  }
  const auto principals = std::make_shared<const Namespaces::Principals>(namespaces_.principals());
  for (const auto& [id, entry] : ages_) {
    const Ages& ages = *entry;
    saver(id, ages.newest_record, ages.record_timer, ages.record_timer_at, ages.newest_client,
          ages.client_timer, ages.client_timer_at, ages.records.size + ages.packed.size());
    SaveRecords(saver, ages, principals);
    SaveClients(saver, ages);
  }
}

// The packed records are nearly all of a large snapshot, so their encoding can be deferred.
void Requests::SaveRecords(Saver& saver, const Ages& ages,
                           const SharedPrincipals& principals) const {
  saver.AddDeferrable(
      [records = CopyRecords(ages), principals, as_runs = StoresRuns()](Saver& out) {
        if (as_runs) {
          records.SaveAsRuns(out, *principals);
        } else {
          records.SaveAsList(out, *principals);
        }
      });
}

void Requests::RecordsByAge::SaveAsList(Saver& saver,
                                        const Namespaces::Principals& principals) const {
  ForEach([&](const Record& record) { WriteRecord(saver, principals, record); });
}

// Whether a final record is packed differs between nodes, so the snapshot must not show it.
void Requests::RecordsByAge::SaveAsRuns(Saver& saver,
                                        const Namespaces::Principals& principals) const {
  saver(static_cast<std::uint64_t>(others.size()) -
        static_cast<std::uint64_t>(std::ranges::count_if(others, IsFinal)));
  std::uint64_t unpacked_final = 0;
  for (const Record& record : others) {
    if (IsFinal(record)) {
      ++unpacked_final;
      continue;
    }
    saver(std::min(record.packed_before - first_packed, packed_count) + unpacked_final);
    WriteRecord(saver, principals, record);
  }
  RunWriter runs(saver, principals);
  std::deque<ByteWriter> bodies;
  ForEach([&](const PackedRecord& record) { runs.Add(record); },
          [&](const Record& record) {
            if (IsFinal(record)) {
              PackBody(record, bodies.emplace_back());
              runs.Add({record.tenant, bodies.back().bytes()});
            }
          });
  runs.Finish();
}

void Requests::SaveClients(Saver& saver, const Ages& ages) const {
  absl::flat_hash_map<Slot, std::uint64_t> position;
  std::uint64_t count = 0;
  for (Slot slot = ages.records.first; slot != kNoSlot; slot = records_[slot].by_age.next) {
    const Record& record = records_[slot];
    if (record.client != kNoSlot) {
      position[slot] =
          count + std::min(record.packed_before, ages.packed.pushed) - ages.packed.popped;
    }
    ++count;
  }
  saver(static_cast<std::uint64_t>(ages.clients.size));
  for (Slot slot = ages.clients.first; slot != kNoSlot; slot = clients_[slot].by_age.next) {
    const Client& client = clients_[slot];
    saver(namespaces_.TenantAt(client.tenant).principal, client.client_id, client.watermark,
          client.expires_at, static_cast<std::uint64_t>(client.records.size));
    for (Slot record = client.records.first; record != kNoSlot;
         record = records_[record].by_client.next) {
      saver(position[record]);
    }
  }
}

Requests::RecordsByAge Requests::CopyRecords(const Ages& ages) const {
  RecordsByAge copy{packed_.CopyOf(ages.packed), ages.packed.popped, ages.packed.size(), {}};
  copy.others.reserve(ages.records.size);
  for (Slot slot = ages.records.first; slot != kNoSlot; slot = records_[slot].by_age.next) {
    copy.others.push_back(records_[slot]);
  }
  return copy;
}

void Requests::RecordsByAge::ForEach(const std::function<void(const Record&)>& visit) const {
  Record record;
  const auto unpack = [&](const PackedRecord& packed_record) {
    record.tenant = packed_record.tenant;
    UnpackBody(packed_record.body, record);
    visit(record);
  };
  ForEach(unpack, visit);
}

void Requests::RecordsByAge::ForEach(const std::function<void(const PackedRecord&)>& visit_packed,
                                     const std::function<void(const Record&)>& visit_other) const {
  auto other = others.begin();
  std::uint64_t number = first_packed;
  packed.ForEach([&](const PackedRecord& record) {
    for (; other != others.end() && other->packed_before <= number; ++other) {
      visit_other(*other);
    }
    visit_packed(record);
    ++number;
  });
  std::for_each(other, others.end(), visit_other);
}

void Requests::Load(ArchiveReader& reader, Timers& timers) {
  std::uint64_t sections = 0;
  reader(sections);
  for (std::uint64_t section = 0; section < sections && reader.ok(); ++section) {
    NamespaceId id = 0;
    Ages loaded;
    std::uint64_t record_count = 0;
    reader(id, loaded.newest_record, loaded.record_timer, loaded.record_timer_at,
           loaded.newest_client, loaded.client_timer, loaded.client_timer_at, record_count);
    if (!namespaces_.Exists(id) && record_count > 0) {
      reader.Fail();
      return;
    }
    AgesOf(id) = loaded;
    if (loaded.record_timer) {
      timers.Set(Timer{loaded.record_timer_at, TimerKind::kForgetRequests, id, kNoSlot});
    }
    if (loaded.client_timer) {
      timers.Set(Timer{loaded.client_timer_at, TimerKind::kForgetClients, id, kNoSlot});
    }
    packed_.BeginLoad(std::min(record_count, kReservedMax));
    const SlotsByPosition slots =
        StoresRuns() ? LoadRuns(reader, id, record_count) : LoadRecords(reader, id, record_count);
    packed_.EndLoad();
    std::uint64_t client_count = 0;
    reader(client_count);
    for (std::uint64_t i = 0; i < client_count && reader.ok(); ++i) {
      LoadClient(reader, id, slots);
    }
    AgesOf(id).newest_client = loaded.newest_client;
  }
}

// Also charges the record to its tenant. `principal` is only a buffer. A restart calls this
// millions of times, but g++ stops inlining in a large translation unit.
[[gnu::flatten]] bool Requests::ReadRecord(ArchiveReader& reader, NamespaceId id,
                                           std::string& principal, Record& record) {
  reader(principal, record.request_id, record.fingerprint, record.kind, record.code, record.token,
         record.capability, record.waiter, record.sequence, record.canceller, record.expires_at);
  record.tenant = reader.ok() ? namespaces_.TenantOf(id, principal) : kNoSlot;
  if (record.tenant == kNoSlot || record.request_id.size() > kStoredRequestIdBytesMax) {
    reader.Fail();
    return false;
  }
  record.hash = HashOfRequest(record.tenant, record.request_id);
  Charge(record);
  return true;
}

Slot Requests::AddLoaded(Ages& ages, const Record& record, std::uint64_t packed_before) {
  const Slot slot = records_.Add();
  records_[slot] = record;
  records_[slot].packed_before = packed_before;
  index_.Insert(record.hash, slot);
  PushBack<Record, &Record::by_age>(records_, ages.records, slot);
  return slot;
}

Requests::SlotsByPosition Requests::LoadRecords(ArchiveReader& reader, NamespaceId id,
                                                std::uint64_t count) {
  Ages& ages = AgesOf(id);
  SlotsByPosition slots;
  std::string principal;
  Record record;
  for (std::uint64_t position = 0; position < count && ReadRecord(reader, id, principal, record);
       ++position) {
    if (IsFinal(record)) {
      packed_.Push(ages.packed, record);
    } else {
      slots.emplace(position, AddLoaded(ages, record, ages.packed.pushed));
    }
  }
  return slots;
}

Requests::SlotsByPosition Requests::LoadRuns(ArchiveReader& reader, NamespaceId id,
                                             std::uint64_t count) {
  Ages& ages = AgesOf(id);
  SlotsByPosition slots;
  std::uint64_t open_count = 0;
  reader(open_count);
  if (open_count > count) {
    reader.Fail();
    return slots;
  }
  const std::uint64_t final_count = count - open_count;
  std::string principal;
  Record record;
  std::uint64_t final_before = 0;
  for (std::uint64_t i = 0; i < open_count && reader.ok(); ++i) {
    const std::uint64_t previous = final_before;
    reader(final_before);
    if (final_before < previous || final_before > final_count) {
      reader.Fail();
    } else if (ReadRecord(reader, id, principal, record)) {
      slots.emplace(final_before + i, AddLoaded(ages, record, final_before));
    }
  }
  std::vector<std::string> principals;
  while (ages.packed.pushed < final_count && reader.ok()) {
    reader(principals);
    if (!LoadRun(id, principals, reader.StringView()) || ages.packed.pushed > final_count) {
      reader.Fail();
    }
  }
  return slots;
}

bool Requests::LoadRun(NamespaceId id, const std::vector<std::string>& principals,
                       std::string_view records) {
  struct Usage {
    Slot tenant = kNoSlot;
    std::uint32_t records = 0;
    std::uint64_t request_id_bytes = 0;
  };
  Ages& ages = AgesOf(id);
  std::vector<Usage> usages;
  while (!records.empty()) {
    ByteReader in(records);
    const std::uint64_t position = in.Varint();
    records = in.rest();
    // The principals are listed in the order of their first records.
    if (position == usages.size() && position < principals.size()) {
      usages.push_back({namespaces_.TenantOf(id, principals[position])});
    }
    if (position >= usages.size() || usages[position].tenant == kNoSlot) {
      return false;
    }
    Usage& usage = usages[position];
    const std::optional<std::size_t> id_bytes =
        packed_.PushStored(ages.packed, usage.tenant, records);
    if (!id_bytes.has_value()) {
      return false;
    }
    ++usage.records;
    usage.request_id_bytes += *id_bytes;
  }
  for (const Usage& usage : usages) {
    Charge(usage.tenant, usage.records, usage.request_id_bytes);
  }
  return !usages.empty() && usages.size() == principals.size();
}

void Requests::LoadClient(ArchiveReader& reader, NamespaceId id, const SlotsByPosition& slots) {
  if (!namespaces_.Exists(id)) {
    reader.Fail();
    return;
  }
  std::string principal;
  std::uint64_t count = 0;
  const Slot slot = clients_.Add();
  Client& client = clients_[slot];
  reader(principal, client.client_id, client.watermark, client.expires_at, count);
  client.tenant = namespaces_.TenantOf(id, principal);
  client_by_key_.emplace(ClientKey{client.tenant, client.client_id}, slot);
  namespaces_.TenantAt(client.tenant).request_bytes += kClientBytes;
  namespaces_.Reference(client.tenant);
  namespaces_.Keep(id);
  PushClient(slot);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::uint64_t position = 0;
    reader(position);
    const auto found = slots.find(position);
    if (found == slots.end() || records_[found->second].client != kNoSlot) {
      reader.Fail();
      return;
    }
    records_[found->second].client = slot;
    PushBack<Record, &Record::by_client>(records_, client.records, found->second);
  }
}

std::string Requests::FindInconsistency(const Timers& timers, const EpochFloors& /*floors*/) const {
  absl::btree_map<Slot, std::uint64_t> bytes;
  std::size_t counted = 0;
  for (const auto& [id, entry] : ages_) {
    const Ages& ages = *entry;
    Timestamp last{};
    std::string wrong;
    CopyRecords(ages).ForEach([&](const Record& record) {
      const Slot found = Find(record.tenant, record.request_id);
      if (std::exchange(last, record.expires_at) > record.expires_at) {
        wrong = "request ids are out of order of expiry";
      } else if (found == kNoSlot || At(found).expires_at != record.expires_at) {
        wrong = "a remembered request id is not in the index";
      } else if (record.expires_at < ages.record_timer_at) {
        wrong = "a request id expires before the timer that forgets it";
      }
      bytes[record.tenant] += CostOf(record);
      ++counted;
    });
    if (!wrong.empty()) {
      return wrong;
    }
    if (ages.has_records() &&
        (!ages.record_timer || !timers.Has(ages.record_timer_at, TimerKind::kForgetRequests, id))) {
      return "request ids without a timer that forgets them";
    }
    for (Slot slot = ages.clients.first; slot != kNoSlot; slot = clients_[slot].by_age.next) {
      bytes[clients_[slot].tenant] += kClientBytes;
    }
    if (!ages.clients.empty() && !ages.client_timer) {
      return "clients without a timer that forgets them";
    }
  }
  if (counted != size()) {
    return "a remembered request id is in no list";
  }
  for (const auto& [tenant, sum] : bytes) {
    if (namespaces_.TenantAt(tenant).request_bytes != sum) {
      return "request bytes of a tenant are not the sum of its records";
    }
  }
  return {};
}

}  // namespace holdfast::core
