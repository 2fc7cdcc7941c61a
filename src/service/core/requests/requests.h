// The memory of request ids: one effect for each (I6). A record is kept for its namespace's request
// memory after it was decided, or until its client says that it has seen the answer (the
// watermark). The budget of a tenant is in bytes; when it is full new requests are refused and
// nothing is evicted.
//
// A record begins as an object in a slab. If it is final at the end of its batch, it moves into
// PackedRecords, where it takes a third of the memory. The two kinds form one order of age, and no
// result depends on the kind of a record.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/base/id.h"
#include "service/core/context.h"
#include "service/core/hash.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/requests/packed_records.h"
#include "service/core/requests/record.h"
#include "service/core/slot_index.h"

namespace holdfast::core {

class Requests final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = 0;
  // What a tenant's budget is charged for one record, beside its request id.
  static constexpr std::uint64_t kRecordBytes = 192;
  static constexpr std::uint64_t kClientBytes = 192;

  explicit Requests(Namespaces& namespaces) : namespaces_(namespaces) {}

  void ShareBlocksThrough(BlockSharer sharer) { packed_.ShareBlocksThrough(std::move(sharer)); }
  // The level decides how records are stored. It must be set before Save or Load is called.
  void FollowFeatureLevel(const std::uint32_t* level) { feature_level_ = level; }

  // Returns kNoSlot if the request is not remembered. The slot of a waiting request is valid until
  // the end of the batch that decides it. For a final record, the slot may be that of a copy, which
  // must not be changed. It is valid until the next call of Find, or until records are forgotten.
  Slot Find(Slot tenant, std::string_view request_id) const;
  // Starts to fetch the memory that Find will need.
  void Prefetch(Slot tenant, std::string_view request_id) const {
    packed_.Prefetch(HashOfRequest(tenant, request_id));
  }
  Record& At(Slot slot) { return slot == kUnpackedSlot ? unpacked_ : records_[slot]; }
  const Record& At(Slot slot) const { return slot == kUnpackedSlot ? unpacked_ : records_[slot]; }

  // Notes what the client says it has seen, and frees those records. Done once for each command
  // with a client context.
  void NoteClient(Context& context, Slot tenant, const ClientContext& client);
  // True if the client has said that it saw the answer to this sequence: a late duplicate.
  bool IsBelowWatermark(Slot tenant, const ClientContext& client) const;

  // Whether one more record fits into the tenant's budget.
  bool HasRoom(Slot tenant, std::string_view request_id) const;
  // Remembers an undecided request; the caller decides it next, or sets kWaiting.
  Slot Add(Context& context, Slot tenant, std::string_view request_id, const ClientContext& client);
  // The retention begins anew: call it when a waiting request has been decided.
  void Touch(Context& context, Slot slot);

  // Remembered responses stay, and later requests are forgotten. Locks and Sessions decide whether
  // a repeated request may still be told of its grant.
  void AddPromises(Promises& /*promises*/) const override {}
  void OnRecovery(Context& /*context*/) override {}
  bool OnTimer(Context& context, const Timer& timer) override;
  // Packs the records that the batch has made final.
  void OnBatchEnd(Context& context) override;
  // What is due, within the context's budget.
  void OnForgetRequests(Context& context, NamespaceId id);

  std::size_t size() const { return records_.size() + packed_.size(); }

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  static constexpr Slot kUnpackedSlot = std::numeric_limits<Slot>::max();
  // Record::packed_before has this value until the end of the batch that made the record the
  // newest.
  static constexpr std::uint64_t kAfterAllPacked = std::numeric_limits<std::uint64_t>::max();

  struct Client {
    std::string client_id;
    Slot tenant = kNoSlot;
    std::uint64_t watermark = 0;  // every sequence below was answered
    Timestamp expires_at{};
    SlotList records;  // Record::by_client
    SlotLink by_age;
  };
  // Ordered by expiry: expiry times only rise within a list, also when the policy is shortened.
  struct Ages {
    SlotList records;
    PackedRecords::Queue packed;
    Timestamp newest_record{};
    bool record_timer = false;  // a kForgetRequests timer is set, at `record_timer_at`
    Timestamp record_timer_at{};
    SlotList clients;
    Timestamp newest_client{};
    bool client_timer = false;
    Timestamp client_timer_at{};

    bool has_records() const { return !records.empty() || !packed.empty(); }
  };
  // A copy of the records of one namespace, which any thread may read.
  struct RecordsByAge {
    PackedRecords::Copy packed;
    std::uint64_t first_packed = 0;  // This many packed records were forgotten before.
    std::uint64_t packed_count = 0;
    std::vector<Record> others;

    // Calls `visit` with each record of either kind, oldest first.
    void ForEach(const std::function<void(const Record&)>& visit) const;
    void ForEach(const std::function<void(const PackedRecord&)>& visit_packed,
                 const std::function<void(const Record&)>& visit_other) const;
    void SaveAsList(Saver& saver, const Namespaces::Principals& principals) const;
    void SaveAsRuns(Saver& saver, const Namespaces::Principals& principals) const;
  };
  using SharedPrincipals = std::shared_ptr<const Namespaces::Principals>;
  // Maps the position of a record in its namespace's part of a snapshot to its slot.
  using SlotsByPosition = absl::flat_hash_map<std::uint64_t, Slot>;

  void OnForgetClients(Context& context, NamespaceId id);
  Ages& AgesOf(NamespaceId id);
  Slot FindClient(Slot tenant, const std::string& client_id) const;
  Slot ClientOf(Context& context, Slot tenant, const std::string& client_id);
  void TouchClient(Context& context, Slot slot);
  void ForgetClient(Slot slot);
  void PushRecord(Slot slot);
  void PushClient(Slot slot);
  void ArmRecords(Context& context, NamespaceId id);
  void ArmClients(Context& context, NamespaceId id);
  void DropIfUnused(NamespaceId id);
  void Remove(Slot slot);
  void Charge(const Record& record) { Charge(record.tenant, 1, record.request_id.size()); }
  void Charge(Slot tenant, std::uint32_t records, std::uint64_t request_id_bytes);
  void Refund(const Record& record);
  void PackNewRecords(Ages& ages);
  bool IsOldestPacked(const Ages& ages) const;
  Timestamp FirstExpiry(const Ages& ages) const;
  NamespaceId NamespaceOf(Slot tenant) const { return namespaces_.TenantAt(tenant).name_space; }
  void SaveRecords(Saver& saver, const Ages& ages, const SharedPrincipals& principals) const;
  RecordsByAge CopyRecords(const Ages& ages) const;
  void SaveClients(Saver& saver, const Ages& ages) const;
  bool StoresRuns() const { return *feature_level_ >= kCompactStorageLevel; }
  SlotsByPosition LoadRecords(ArchiveReader& reader, NamespaceId id, std::uint64_t count);
  SlotsByPosition LoadRuns(ArchiveReader& reader, NamespaceId id, std::uint64_t count);
  bool LoadRun(NamespaceId id, const std::vector<std::string>& principals,
               std::string_view records);
  bool ReadRecord(ArchiveReader& reader, NamespaceId id, std::string& principal, Record& record);
  Slot AddLoaded(Ages& ages, const Record& record, std::uint64_t packed_before);
  void LoadClient(ArchiveReader& reader, NamespaceId id, const SlotsByPosition& slots);
  static std::uint64_t CostOf(const Record& record) {
    return kRecordBytes + record.request_id.size();
  }

  using ClientKey = std::pair<Slot, std::string>;
  using ClientKeyView = std::pair<Slot, std::string_view>;
  struct HashClient {
    using is_transparent = void;
    std::size_t operator()(const ClientKeyView& key) const { return Hash64(key.second, key.first); }
    std::size_t operator()(const ClientKey& key) const { return (*this)(ClientKeyView(key)); }
  };
  struct EqualClient {
    using is_transparent = void;
    bool operator()(const ClientKeyView& a, const ClientKeyView& b) const { return a == b; }
  };

  Namespaces& namespaces_;
  const std::uint32_t* feature_level_ = nullptr;
  Slab<Record> records_;
  SlotIndex index_;
  PackedRecords packed_;
  mutable Record unpacked_;
  // The namespaces that this batch has added records to. One may be listed several times.
  std::vector<NamespaceId> with_new_records_;
  Slab<Client> clients_;
  absl::flat_hash_map<ClientKey, Slot, HashClient, EqualClient> client_by_key_;
  absl::btree_map<NamespaceId, std::unique_ptr<Ages>> ages_;
  // What was asked for last: the steps of one command ask for the same again.
  mutable Slot recent_client_ = kNoSlot;
  NamespaceId recent_ages_id_ = 0;
  Ages* recent_ages_ = nullptr;
};

}  // namespace holdfast::core
