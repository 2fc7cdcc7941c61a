#include "service/cluster/supervisor/etcd_admin.h"

#include <algorithm>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "etcdserverpb/admin.pb.h"
#include "etcdserverpb/rpc.pb.h"
#include "service/replication/etcd/convert.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::cluster {
namespace {

namespace pb = etcdserverpb;
namespace store = journal::etcd;

constexpr Duration kReadTimeout = Seconds(1);
constexpr Duration kChangeTimeout = Seconds(5);
constexpr Duration kMaintenanceTimeout = Seconds(600);

std::vector<Member> MembersOf(const google::protobuf::RepeatedPtrField<pb::Member>& list) {
  std::vector<Member> members;
  for (const pb::Member& member : list) {
    members.push_back({member.id(), member.name(),
                       member.peerurls().empty() ? "" : member.peerurls(0), member.islearner()});
  }
  return members;
}

void ReadMachines(const store::KeyValue& stored, const store::KeyValue* duplicate, View& view) {
  const Result<Machines> machines = ParseMachines(stored.value, "the list of machines in etcd");
  view.machines_revision = stored.mod_revision;
  view.are_machines_unverified =
      duplicate == nullptr || duplicate->mod_revision != stored.mod_revision;
  if (machines.ok() && (view.are_machines_unverified || duplicate->value == stored.value)) {
    view.machines = *machines;
  } else {
    view.has_damaged_value = true;
  }
}

void ReadCopies(const store::KeyValue& stored_trim, const std::vector<store::KeyValue>& nodes,
                View& view) {
  const auto trim = store::DecodeRecord<store::TrimRecord>(stored_trim);
  view.has_log = true;
  for (const store::KeyValue& pair : nodes) {
    const auto record = store::DecodeRecord<store::NodeRecord>(pair);
    bool& is_whole = view.node_records[pair.key.substr(pair.key.rfind('/') + 1)];
    if (!record.ok() || !trim.ok()) {
      view.has_damaged_value = true;
      continue;
    }
    is_whole = record->IsWholeCopy(trim->first_index);
    for (const store::DamagedMember& member : record->damaged_members) {
      view.damaged_members.insert(member.id);
    }
  }
}

}  // namespace

Result<MemberStatus> EtcdAdmin::ReadStatus() {
  pb::StatusResponse response;
  HF_RETURN_IF_ERROR(channels_.Call(address_, "/etcdserverpb.Maintenance/Status",
                                    pb::StatusRequest(), response, kReadTimeout));
  return MemberStatus{.etcd_id = response.header().cluster_id(),
                      .member_id = response.header().member_id(),
                      .version = response.version(),
                      .leads = response.leader() == response.header().member_id(),
                      .no_space = std::any_of(response.errors().begin(), response.errors().end(),
                                              [](const std::string& error) {
                                                return error.find("NOSPACE") != std::string::npos;
                                              }),
                      .file_bytes = static_cast<std::uint64_t>(response.dbsize()),
                      .used_bytes = static_cast<std::uint64_t>(response.dbsizeinuse())};
}

Result<View> EtcdAdmin::ReadView(const std::string& prefix) {
  pb::MemberListRequest request;
  request.set_linearizable(true);
  pb::MemberListResponse list;
  HF_RETURN_IF_ERROR(
      channels_.Call(address_, "/etcdserverpb.Cluster/MemberList", request, list, kReadTimeout));
  const std::string nodes = store::Layout(prefix).Nodes();
  store::Txn txn;
  txn.then = {store::Get{kMachinesKey, {}}, store::Get{kDuplicateKey, {}},
              store::Get{store::Layout(prefix).Trim(), {}},
              store::Get{nodes, store::PrefixEnd(nodes)}};
  HF_ASSIGN_OR_RETURN(const store::TxnResult keys, Transact(txn, kReadTimeout));
  if (keys.cluster_id != list.header().cluster_id() || keys.gets.size() != txn.then.size()) {
    return UnavailableError(address_ + " was replaced between two reads");
  }
  View view;
  view.etcd_id = keys.cluster_id;
  view.revision = keys.revision;
  view.members = MembersOf(list.members());
  if (const store::KeyValue* stored = store::FirstOf(keys, 0); stored != nullptr) {
    ReadMachines(*stored, store::FirstOf(keys, 1), view);
  }
  if (const store::KeyValue* trim = store::FirstOf(keys, 2); trim != nullptr) {
    ReadCopies(*trim, keys.gets[3], view);
  }
  return view;
}

Result<EtcdAdmin::Fence> EtcdAdmin::CheckHolder(const std::string& holder) {
  if (holder.empty()) {
    return Fence();
  }
  store::Txn txn;
  txn.then = {store::Get{kHolderKey, {}}};
  HF_ASSIGN_OR_RETURN(const store::TxnResult keys, Transact(txn, kReadTimeout));
  const store::KeyValue* stored = store::FirstOf(keys, 0);
  if (stored == nullptr || stored->value != holder) {
    return BusyError("another command has taken over the change");
  }
  return Fence{{kHolderKey, store::Guard::Of::kModified, stored->mod_revision}};
}

Result<EtcdAdmin::NewLearner> EtcdAdmin::AddLearner(const Machine& machine) {
  pb::MemberAddRequest request;
  request.add_peerurls(machine.PeerUrl());
  request.set_islearner(true);
  pb::MemberAddResponse response;
  HF_RETURN_IF_ERROR(channels_.Call(address_, "/etcdserverpb.Cluster/MemberAdd", request, response,
                                    kChangeTimeout));
  return NewLearner{response.member().id(), MembersOf(response.members())};
}

Status EtcdAdmin::Promote(std::uint64_t member_id) {
  pb::MemberPromoteRequest request;
  request.set_id(member_id);
  return Change("/etcdserverpb.Cluster/MemberPromote", request, kChangeTimeout);
}

Status EtcdAdmin::RemoveMember(std::uint64_t member_id) {
  pb::MemberRemoveRequest request;
  request.set_id(member_id);
  return Change("/etcdserverpb.Cluster/MemberRemove", request, kChangeTimeout);
}

Status EtcdAdmin::MoveLeader(std::uint64_t member_id) {
  pb::MoveLeaderRequest request;
  request.set_targetid(member_id);
  return Change("/etcdserverpb.Maintenance/MoveLeader", request, kChangeTimeout);
}

// Every etcd.prefix begins with a slash, so no log contains these keys.
Status EtcdAdmin::StoreMachines(const Machines& machines, std::int64_t revision,
                                const Fence& fence) {
  store::Txn txn;
  txn.guards = fence;
  txn.guards.push_back({kMachinesKey, store::Guard::Of::kModified, revision});
  txn.then = {store::Put{kMachinesKey, FormatMachines(machines)},
              store::Put{kDuplicateKey, FormatMachines(machines)}};
  HF_ASSIGN_OR_RETURN(const store::TxnResult result, Transact(txn, kChangeTimeout));
  if (result.succeeded) {
    return {};
  }
  return BusyError(fence.empty() ? "the list of machines has just changed; retry"
                                 : "the list of machines has just changed, or another command has "
                                   "taken over the change; retry");
}

Status EtcdAdmin::DeleteNodeRecord(const std::string& prefix, const std::string& node) {
  store::Txn txn;
  txn.then = {store::Delete{store::Layout(prefix).Node(node), {}}};
  HF_RETURN_IF_ERROR(Transact(txn, kChangeTimeout));
  return {};
}

Result<StoredRecord> EtcdAdmin::ReadRecord() {
  store::Txn txn;
  txn.then = {store::Get{kRecordKey, {}}, store::Get{kHolderKey, {}}};
  HF_ASSIGN_OR_RETURN(const store::TxnResult keys, Transact(txn, kReadTimeout));
  StoredRecord record;
  if (const store::KeyValue* text = store::FirstOf(keys, 0); text != nullptr) {
    record.text = text->value;
    record.revision = text->mod_revision;
  }
  if (const store::KeyValue* holder = store::FirstOf(keys, 1); holder != nullptr) {
    record.holder = holder->value;
  }
  return record;
}

Status EtcdAdmin::StoreRecord(const std::string& holder, const std::string& text,
                              std::int64_t revision) {
  HF_ASSIGN_OR_RETURN(const StoredRecord stored, ReadRecord());
  store::Txn txn;
  txn.guards = {{kRecordKey, store::Guard::Of::kModified, revision}};
  txn.then = {store::Put{kRecordKey, text}};
  // A renewal leaves the holder's key alone, so that it does not break the holder's own fence.
  if (stored.revision != revision || stored.holder != holder) {
    txn.then.emplace_back(store::Put{kHolderKey, holder});
  }
  HF_ASSIGN_OR_RETURN(const store::TxnResult result, Transact(txn, kChangeTimeout));
  return result.succeeded ? Status()
                          : BusyError("another command has just changed the record; retry");
}

Status EtcdAdmin::Compact(std::int64_t revision) {
  pb::CompactionRequest request;
  request.set_revision(revision);
  const Status done = Change("/etcdserverpb.KV/Compact", request, kChangeTimeout);
  return done.ok() || done.error().message.ends_with("has been compacted") ? Status() : done;
}

Status EtcdAdmin::Defragment() {
  return Change("/etcdserverpb.Maintenance/Defragment", pb::DefragmentRequest(),
                kMaintenanceTimeout);
}

Status EtcdAdmin::ClearSpaceAlarms() {
  constexpr const char* kMethod = "/etcdserverpb.Maintenance/Alarm";
  pb::AlarmResponse active;
  HF_RETURN_IF_ERROR(channels_.Call(address_, kMethod, pb::AlarmRequest(), active, kChangeTimeout));
  for (const pb::AlarmMember& alarm : active.alarms()) {
    if (alarm.alarm() == pb::NOSPACE) {
      pb::AlarmRequest request;
      request.set_action(pb::AlarmRequest::DEACTIVATE);
      request.set_memberid(alarm.memberid());
      request.set_alarm(pb::NOSPACE);
      HF_RETURN_IF_ERROR(Change(kMethod, request, kChangeTimeout));
    }
  }
  return {};
}

Result<store::TxnResult> EtcdAdmin::Transact(const store::Txn& txn, Duration timeout) {
  pb::TxnResponse response;
  HF_RETURN_IF_ERROR(
      channels_.Call(address_, "/etcdserverpb.KV/Txn", etcd::RequestOf(txn), response, timeout));
  return etcd::ResultOf(std::move(response));
}

Status EtcdAdmin::Change(const char* method, const google::protobuf::MessageLite& request,
                         Duration timeout) {
  pb::IgnoredResponse response;
  return channels_.Call(address_, method, request, response, timeout);
}

}  // namespace holdfast::cluster
