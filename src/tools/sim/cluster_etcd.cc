// The etcd of a simulated cluster: a store that keeps its promises, behind members that stand still
// and a network that loses, delays and repeats. Whoever calls hears exactly once: what became of
// it, or that its time is over.
#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "service/engine/recovery.h"
#include "service/replication/etcd_layout.h"
#include "tools/sim/cluster.h"
#include "tools/sim/copy_checker.h"
#include "tools/sim/node.h"

namespace holdfast::sim {
namespace {

constexpr Duration kOldStateMax = Seconds(3);
constexpr Duration kSilenceNoticed = Seconds(13);  // of a watch whose member stands still
constexpr etcd::Revision kRewindMax = 20;
// A node beats each 2 s. Whoever never left a longer gap than this is alive for everybody.
constexpr Duration kSteadyGap = Millis(2600);
constexpr Duration kSteadyFor = Seconds(8);
constexpr Duration kPlanAge = Seconds(1);  // of what a leader saw that trims now and does not pause

const etcd::Layout& Names() {
  static const etcd::Layout layout("/t");
  return layout;
}

// The put into a slot of the log, if the transaction is an append.
const etcd::Put* AppendOf(const etcd::Txn& txn) {
  for (const etcd::Operation& operation : txn.then) {
    if (const auto* put = std::get_if<etcd::Put>(&operation);
        put != nullptr && put->key.starts_with(Names().Slots())) {
      return put;
    }
  }
  return nullptr;
}

// Returns etcd's error if it rejects the transaction at once. A limit of 0 bytes means none.
std::optional<etcd::Failure> RefusalOf(const etcd::Txn& txn, const etcd::FakeEtcd& store,
                                       bool is_damaged, std::size_t bytes_max) {
  if (store.ReadsCompacted(txn)) {
    return etcd::Failure{etcd::Certainty::kCompacted,
                         Error{ErrorCode::kNotFound, "the revision was compacted", {}, {}}};
  }
  if (is_damaged) {
    return etcd::Failure{etcd::Certainty::kFatal,
                         Error{ErrorCode::kCorrupt, "corrupt cluster", {}, {}}};
  }
  const etcd::Put* append = AppendOf(txn);
  if (append != nullptr && bytes_max > 0 && append->value.size() > bytes_max) {
    return etcd::Failure{etcd::Certainty::kTooLarge,
                         Error{ErrorCode::kUnavailable, "request is too large", {}, {}}};
  }
  return std::nullopt;
}

etcd::Failure NoAnswer() {
  return {etcd::Certainty::kUnknown, Error{ErrorCode::kDeadlineExceeded, "no answer", {}, {}}};
}

}  // namespace

void Cluster::Send(Node& node, engine::CallId id, const etcd::Txn& txn, Duration timeout) {
  if (!node.endpoints->decided()) {
    Deliver(node,
            [id, why = node.endpoints->WhyUndecided()](Node& to) { to.member->OnAnswer(id, why); });
    return;
  }
  const etcd::EndpointSet::Ticket ticket = node.endpoints->BeginCall(txn);
  const int at = static_cast<int>(ticket.endpoint);
  const auto answer = [this, &node, id, ticket, answered = std::make_shared<bool>(false),
                       life = node.life](etcd::Answer&& given) {
    if (!std::exchange(*answered, true) && node.life == life) {
      node.endpoints->EndCall(ticket, given, node.Now());
      Deliver(node, [id, given = std::move(given)](Node& to) { to.member->OnAnswer(id, given); });
    }
  };
  const auto unknown = [answer] { answer(NoAnswer()); };
  node.append_in_flight = node.append_in_flight || AppendOf(txn) != nullptr;
  scheduler_.In(timeout, unknown);
  if (const auto refusal = RefusalOf(txn, store_, etcd_damaged_, etcd_bytes_max);
      refusal.has_value()) {
    scheduler_.In(Delay(), [answer, refusal] { answer(*refusal); });
    return;
  }
  if (now() < node.cut_off_until) {
    return;
  }
  if (etcd::FakeEtcd* foreign = ForeignEtcdAt(node, at); foreign != nullptr) {
    scheduler_.In(Delay(),
                  [this, answer, txn, foreign] { answer(RunAtForeignEtcd(*foreign, txn)); });
    return;
  }
  if (at == dead_etcd_member_) {
    scheduler_.In(Delay(), unknown);
    return;
  }
  if (dice_.PerThousand(nastiness_.lost_requests)) {
    Count("etcd request lost");
    return;
  }
  if (dice_.PerThousand(nastiness_.late_requests)) {
    Count("etcd request late");
    scheduler_.In(timeout + Delay() * 20, [this, txn] { Execute(txn); });
    return;
  }
  const bool lost = dice_.PerThousand(nastiness_.lost_replies);
  const bool full = !lost && dice_.PerThousand(nastiness_.no_space);
  const bool stale = etcd::IsReadOnly(txn) && dice_.PerThousand(nastiness_.stale_reads);
  Arrive(at, now() + Delay(),
         [this, &node, at, txn, answer, unknown, lost, full, stale, life = node.life] {
           if (stale) {
             Count("etcd reads stale");
           }
           etcd::TxnResult result = ReadAt(at, stale ? old_store_.Run(txn) : Execute(txn));
           if (full) {
             Count("etcd says no space");
             unknown();
           } else if (lost) {
             Count("etcd reply lost");
           } else if (node.life == life && now() >= node.cut_off_until &&
                      now() >= node.no_answers_until) {
             scheduler_.In(Delay(),
                           [answer, result = std::move(result)] { answer(etcd::Answer(result)); });
           }
         });
}

void Cluster::DamageEtcdValue(int etcd_member, const std::string& key, bool is_lost) {
  EtcdDisk& disk = etcd_disks_[static_cast<std::size_t>(etcd_member)];
  disk.damage[{key, store_.pairs().at(key).mod_revision}] = is_lost;
}

void Cluster::ReplaceEtcdMember(int etcd_member) {
  EtcdDisk& disk = etcd_disks_[static_cast<std::size_t>(etcd_member)];
  disk = {disk.member_id + kEtcdMembers};
}

// In place of a lost value, a real member would go on to the next one. This cannot, so it only
// damages a lost value that is the last of a range.
etcd::TxnResult Cluster::ReadAt(int etcd_member, etcd::TxnResult result) {
  const auto& damage = etcd_disks_[static_cast<std::size_t>(etcd_member)].damage;
  for (std::vector<etcd::KeyValue>& pairs : result.gets) {
    for (std::size_t i = pairs.size(); i-- > 0 && !damage.empty();) {
      const auto found = damage.find({pairs[i].key, pairs[i].mod_revision});
      if (found == damage.end() || pairs[i].value.empty()) {
        continue;
      }
      Count("damaged etcd value read");
      pairs[i].value.back() ^= 1;
      if (found->second && i + 1 < pairs.size()) {
        pairs.erase(pairs.begin() + static_cast<std::ptrdiff_t>(i));
      }
    }
  }
  return result;
}

// Returns null if the endpoint leads to the cluster's own etcd.
etcd::FakeEtcd* Cluster::ForeignEtcdAt(const Node& node, int etcd_member) {
  if (now() < node.other_etcd_until) {
    return &other_store_;
  }
  return etcd_member == replaced_endpoint_ ? &empty_store_ : nullptr;
}

etcd::TxnResult Cluster::RunAtForeignEtcd(etcd::FakeEtcd& foreign, const etcd::Txn& txn) {
  etcd::TxnResult result = foreign.Run(txn);
  if (&foreign == &empty_store_ && result.succeeded && AppendOf(txn) != nullptr) {
    Violated("I1: a node serves a second log in the empty etcd behind one endpoint");
  }
  return result;
}

bool Cluster::ReplaceEtcdEndpoint(int etcd_member, Duration duration) {
  if (replaced_endpoint_ >= 0) {
    return false;
  }
  replaced_endpoint_ = etcd_member;
  empty_store_ = etcd::FakeEtcd(100 + static_cast<std::uint64_t>(etcd_member));
  scheduler_.In(duration, [this] {
    replaced_endpoint_ = -1;
    PushToAll();
  });
  for (const auto& node : nodes_) {
    if (node->watch != 0 && node->watch_member == etcd_member) {
      EndWatch(*node, "watch lost with its member");
    }
  }
  return true;
}

etcd::Answer Cluster::ProbeEtcd(const Node& node, int etcd_member) {
  const etcd::Txn probe = node.endpoints->ProbeRequest();
  if (now() < node.cut_off_until || now() < node.no_answers_until) {
    return NoAnswer();
  }
  if (etcd::FakeEtcd* foreign = ForeignEtcdAt(node, etcd_member); foreign != nullptr) {
    return foreign->Run(probe);
  }
  if (const auto refusal = RefusalOf(probe, store_, etcd_damaged_, 0); refusal.has_value()) {
    return *refusal;
  }
  const BootTime free =
      std::max(etcd_down_until_, stalled_until_[static_cast<std::size_t>(etcd_member)]);
  if (etcd_member == dead_etcd_member_ || now() < free) {
    return NoAnswer();
  }
  return ReadAt(etcd_member, store_.Run(probe));
}

// A member reports its status even while it cannot serve the probe.
void Cluster::CheckEtcd(Node& node) {
  scheduler_.In(Delay(), [this, &node, life = node.life] {
    if (node.life != life) {
      return;
    }
    Deliver(node, [this](Node& to) {
      std::vector<etcd::EndpointHealth> all(kEtcdMembers);
      for (int turn = 0; turn < kEtcdMembers; ++turn) {
        const int member = (to.number + turn) % kEtcdMembers;
        const auto index = static_cast<std::size_t>(member);
        const etcd::EndpointSet::Ticket ticket = to.endpoints->BeginProbe(index);
        to.endpoints->EndProbe(ticket, ProbeEtcd(to, member), to.Now());
        if (const std::optional<etcd::Txn> scan = to.endpoints->ScanRequest(index)) {
          to.endpoints->EndScan(index, *scan, ReadAt(member, store_.Run(*scan)));
        }
        etcd::EndpointHealth& health = all[index];
        health.endpoint = fmt::format("etcd{}", member);
        health.answers = true;
        health.may_not_ask = etcd_denies_status;
        if (!etcd_denies_status && ForeignEtcdAt(to, member) == nullptr) {
          health.db_bytes = std::max(store_bytes, store_file_bytes);
          health.db_bytes_in_use = store_bytes;
          health.spare_entries = store_.spare_entries();
          health.spare_entries_known = health.spare_entries;
          health.revision = store_.revision();
          health.has_position = true;
          health.member_id = etcd_disks_[index].member_id;
        }
      }
      to.endpoints->EndHealthCheck(all, std::vector<Duration>(kEtcdMembers));
      to.member->OnStoreHealth(std::move(all));
    });
  });
}

// Runs at the member as soon as it does not stand still and etcd commits.
void Cluster::Arrive(int etcd_member, BootTime at, const std::function<void()>& run) {
  scheduler_.At(at, [this, etcd_member, run] {
    const BootTime free =
        std::max(etcd_down_until_, stalled_until_[static_cast<std::size_t>(etcd_member)]);
    if (now() < free) {
      Arrive(etcd_member, free, run);
    } else {
      run();
    }
  });
}

etcd::TxnResult Cluster::Execute(const etcd::Txn& txn) {
  if (nastiness_.stale_reads > 0 && now() - old_store_at_ > dice_.UpTo(kOldStateMax)) {
    old_store_ = store_;
    old_store_at_ = now();
  }
  etcd::TxnResult result = store_.Run(txn);
  scheduler_.Note(static_cast<std::uint64_t>(result.revision) * 2 + (result.succeeded ? 1 : 0));
  if (!result.succeeded) {
    if (const etcd::Put* append = AppendOf(txn); append != nullptr) {
      const auto slot = store_.pairs().find(append->key);
      if (slot != store_.pairs().end() && slot->second.value == append->value) {
        Count("unknown append found applied");
      }
    }
    return result;
  }
  if (std::any_of(txn.then.begin(), txn.then.end(), [](const etcd::Operation& operation) {
        return !std::holds_alternative<etcd::Get>(operation);
      })) {
    NoteWrites(txn);
    PushToAll();
  }
  return result;
}

// One writer of each slot; and who is known to live.
void Cluster::NoteWrites(const etcd::Txn& txn) {
  for (const etcd::Operation& operation : txn.then) {
    const auto* put = std::get_if<etcd::Put>(&operation);
    if (put == nullptr) {
      continue;
    }
    if (put->key.starts_with(Names().Slots())) {
      scheduler_.Note(put->value);
      if (!slots_.insert(put->key).second) {
        Violated("one writer: a slot was written twice: " + put->key);
      }
      KeepEntry({put->key, put->value, 0, 0});
    } else if (put->key.starts_with(Names().Nodes())) {
      const auto record = etcd::DecodeRecord<etcd::NodeRecord>({put->key, put->value, 0, 0});
      if (record.ok()) {
        NoteBeat(*record, beats_[put->key.substr(Names().Nodes().size())]);
      }
    } else if (put->key == Names().Trim()) {
      CheckTrim(*put);
    }
  }
  rises_.ObserveNodes(store_, Names());
}

void Cluster::CheckRise(const core::Batch& batch) {
  rises_.ObserveNodes(store_, Names());  // A test may have written to the store directly.
  if (const std::string rule = rises_.CheckBatch(batch); !rule.empty()) {
    Violated(rule);
  }
}

void Cluster::KeepEntry(const etcd::KeyValue& slot) {
  if (!keeps_entries) {
    return;
  }
  if (Result<journal::Entry> entry = etcd::DecodeEntry(Names(), slot); entry.ok()) {
    entries_.emplace(entry->index, std::move(*entry));
  }
}

void Cluster::RewindTo(std::uint64_t index) {
  HF_CHECK(keeps_entries, "the entries of the old log were kept");
  const std::uint64_t observed = applied();
  BeginAnotherLog(true);
  entries_.erase(entries_.upper_bound(index), entries_.end());
  core::Machine replica;
  engine::Replayer replayer(replica);
  for (const auto& [number, entry] : entries_) {
    const Status fed = replayer.Feed(entry);
    HF_CHECK(fed.ok(), "the old log replays");
    if (!replayer.completed()) {
      continue;
    }
    if (number > observed) {  // It was committed, and no node lived to apply it.
      Observe(replayer.last_batch(), replayer.last_applied(), replica);
    } else if (checker_.has_value()) {
      checker_->Observe(replayer.last_batch(), replayer.last_applied(), replica.HasBacklog());
    }
  }
  for (const auto& [key, slot] : store_.pairs()) {
    if (key.starts_with(Names().Slots())) {
      KeepEntry(slot);
    }
  }
}

void Cluster::NoteBeat(const etcd::NodeRecord& record, Beats& beats) {
  const auto number = std::pair(record.incarnation, record.beat);
  const auto known = std::pair(beats.incarnation, beats.beat);
  const bool restarted = record.incarnation != beats.incarnation;
  if (number < known || restarted || (number > known && now() - beats.last > kSteadyGap)) {
    beats.steady_since = now();  // also when a late one has hidden the newest
  }
  if (number > known) {
    beats.last = now();
    beats.incarnation = record.incarnation;
    beats.beat = record.beat;
  }
}

// A trim leaves a whole copy on most nodes, and on each one that the leader must have seen alive
// (I15). Only tests lower the size at which a log no longer waits for that.
void Cluster::CheckTrim(const etcd::Put& put) {
  const auto record = etcd::DecodeRecord<etcd::TrimRecord>({put.key, put.value, 0, 0});
  const auto epoch = etcd::DecodeRecord<etcd::EpochRecord>(store_.pairs().at(Names().Epoch()));
  if (!record.ok() || !epoch.ok() || record->first_index == 1 ||
      options.log_bytes_max < engine::MemberOptions().log_bytes_max) {
    return;
  }
  const auto steady = [this](const Beats& beats) {
    return now() - beats.last <= kSteadyGap && now() - beats.steady_since >= kSteadyFor;
  };
  const bool is_fresh = steady(beats_[epoch->node]) && now() - beats_[epoch->node].last <= kPlanAge;
  int registered = 0;
  int copies = 0;
  for (const auto& node : nodes_) {
    const std::string name = node->Address();
    if (!store_.pairs().contains(Names().Node(name))) {
      continue;
    }
    ++registered;
    if (node->has_bad_disk || DurableSnapshotIndex(*node->files) + 1 >= record->first_index) {
      ++copies;
    } else if (name == epoch->node || (is_fresh && steady(beats_[name]))) {
      Violated(fmt::format("I15: the log begins at {} now, beyond the disk of the live {}",
                           record->first_index, name));
    }
  }
  if (2 * copies <= registered) {
    Violated(fmt::format("I15: the log begins at {} now, and only {} of {} disks reach it",
                         record->first_index, copies, registered));
  }
}

void Cluster::PutEtcdBack(const journal::etcd::FakeEtcd& then, bool files) {
  store_ = then;
  if (!files) {
    store_.BeginOwnLogAnew();
  }
  old_store_ = store_;
  for (const auto& node : nodes_) {
    if (node->watch != 0) {
      EndWatch(*node, "watch lost with its etcd");
    }
  }
}

bool Cluster::LogIsStopped() const {
  const auto record = store_.pairs().find(Names().Cluster());
  if (record == store_.pairs().end()) {
    return false;
  }
  const auto cluster = etcd::DecodeRecord<etcd::ClusterRecord>(record->second);
  return cluster.ok() && cluster->format == etcd::kStoppedLog;
}

void Cluster::StallEtcd(int etcd_member, Duration duration) {
  if (std::any_of(stalled_until_.begin(), stalled_until_.end(),
                  [this](BootTime until) { return now() < until; })) {
    return;
  }
  stalled_until_[static_cast<std::size_t>(etcd_member)] = now() + duration;
  if (dice_.OneIn(kEtcdMembers)) {
    StopEtcd(Millis(500) + dice_.UpTo(Seconds(1)));  // it was etcd's leader
  }
  scheduler_.In(duration, [this] { PushToAll(); });
}

bool Cluster::MostEtcdEndpointsWork() const {
  int bad = 0;
  for (int member = 0; member < kEtcdMembers; ++member) {
    const bool is_stalled = now() < stalled_until_[static_cast<std::size_t>(member)];
    bad += is_stalled || member == replaced_endpoint_ ? 1 : 0;
  }
  return bad <= 1;
}

void Cluster::StopEtcd(Duration duration) {
  etcd_down_until_ = now() + duration;
  scheduler_.In(duration, [this] { PushToAll(); });
}

void Cluster::KillEtcdLeader(Duration election) {
  StopEtcd(election);
  dead_etcd_member_ = static_cast<int>(dice_.Below(kEtcdMembers));
  scheduler_.In(2 * election, [this] { dead_etcd_member_ = -1; });
  for (const auto& node : nodes_) {
    if (node->watch != 0 && node->watch_member == dead_etcd_member_) {
      EndWatch(*node, "watch lost with its member");
    }
  }
}

void Cluster::CutAnswers(int node, Duration duration) {
  At(node).no_answers_until = now() + duration;
}

void Cluster::ReachOtherEtcd(int node, Duration duration) {
  At(node).other_etcd_until = now() + duration;
}

void Cluster::Watch(Node& node, engine::EtcdWatchId id, etcd::Revision from) {
  node.watch = id;
  node.watch_from = from;
  node.watch_member = static_cast<int>(node.endpoints->current());
  scheduler_.In(Delay(), [this, &node] { PushChanges(node); });
}

void Cluster::EndWatch(Node& node, const char* why) {
  Count(why);
  Deliver(node, [id = std::exchange(node.watch, 0)](Node& to) {
    to.member->OnNews(id, etcd::WatchEnd{Error{ErrorCode::kUnavailable, "gone", {}, {}}});
  });
}

void Cluster::PushToAll() {
  for (const auto& node : nodes_) {
    scheduler_.In(Delay(), [this, &node = *node] { PushChanges(node); });
  }
}

void Cluster::PushChanges(Node& node) {
  if (node.watch == 0 || !node.up() || now() < node.cut_off_until ||
      now() < node.no_answers_until || now() < node.other_etcd_until || now() < etcd_down_until_) {
    return;
  }
  if (node.watch_member == replaced_endpoint_) {
    node.endpoints->OnWatchEnded(static_cast<std::size_t>(node.watch_member));
    EndWatch(node, "watch lost with its member");
    return;
  }
  const engine::EtcdWatchId id = node.watch;
  const BootTime stalled = stalled_until_[static_cast<std::size_t>(node.watch_member)];
  etcd::WatchChanges changes;
  const bool there = store_.ChangesSince(node.watch_from, "/t/", changes);
  if ((there && changes.changes.empty()) ||
      (now() < stalled && stalled - now() < kSilenceNoticed)) {
    return;
  }
  if (now() < stalled) {
    scheduler_.In(kSilenceNoticed, [this, &node, id] {
      if (node.watch == id) {
        EndWatch(node, "watch silent for long");
      }
    });
    return;
  }
  if (!there) {
    EndWatch(node, "watch behind a compaction");
    return;
  }
  if (dice_.PerThousand(nastiness_.watch_ends)) {
    EndWatch(node, "watch ended");
    return;
  }
  if (dice_.PerThousand(nastiness_.watch_repeats)) {
    Count("watch repeats");
  } else if (dice_.PerThousand(nastiness_.watch_rewinds)) {
    Count("watch rewinds");
    node.watch_from = std::max<etcd::Revision>(node.watch_from - kRewindMax, 1);
  } else {
    node.watch_from = changes.revision + 1;
  }
  if (loses) {
    std::erase_if(changes.changes, loses);
  }
  if (!changes.changes.empty() && dice_.PerThousand(nastiness_.watch_loses)) {
    Count("watch loses");
    changes.changes.erase(changes.changes.begin() +
                          static_cast<std::ptrdiff_t>(dice_.Below(changes.changes.size())));
  }
  Deliver(node, [id, changes](Node& to) { to.member->OnNews(id, changes); });
}

}  // namespace holdfast::sim
