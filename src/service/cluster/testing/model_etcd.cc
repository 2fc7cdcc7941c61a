#include "service/cluster/testing/model_etcd.h"

#include <algorithm>
#include <functional>
#include <vector>

namespace holdfast::cluster {

ModelEtcd::ModelEtcd(std::uint64_t etcd_id, const Member& first, const ModelHosts& hosts,
                     ModelFindings& findings)
    : hosts_(hosts), findings_(findings) {
  view_.etcd_id = etcd_id;
  view_.revision = 1;
  view_.members = {first};
}

StoredRecord ModelEtcd::ReadRecord() const {
  return {record_.holder, record_.text, record_.revision, view_};
}

bool ModelEtcd::RunsOn(const ModelHost& host) const {
  return host.supervisor.member_runs && view_.FindMember(host.disk.member_id) != nullptr;
}

bool ModelEtcd::Runs(const Member& member) const {
  for (const ModelHost& host : hosts_) {
    if (host.supervisor.member_runs && host.disk.member_id == member.id) {
      return true;
    }
  }
  return false;
}

bool ModelEtcd::HasQuorum() const {
  int balance = 0;
  for (const Member& member : view_.members) {
    if (!member.is_learner) {
      balance += Runs(member) ? 1 : -1;
    }
  }
  return balance > 0;
}

std::uint64_t ModelEtcd::FindLeader() const {
  std::uint64_t leader = 0;
  for (const Member& member : view_.members) {
    if (!member.is_learner && (leader == 0 || member.id == preferred_leader_) && Runs(member)) {
      leader = member.id;
    }
  }
  return HasQuorum() ? leader : 0;
}

void ModelEtcd::AddLearner(std::uint64_t id, const Machine& machine) {
  view_.members.push_back({id, machine.name, machine.PeerUrl(), true});
}

void ModelEtcd::Promote(std::uint64_t id) {
  const bool held = EveryMajorityHasCopy();
  std::ranges::find(view_.members, id, &Member::id)->is_learner = false;
  findings_.Require(!held || EveryMajorityHasCopy(), "a promotion leaves a copy in every majority");
}

void ModelEtcd::RemoveMember(std::uint64_t id) {
  const bool held = view_.has_log && EveryMajorityHasCopy();
  std::erase_if(view_.members, [&](const Member& each) { return each.id == id; });
  findings_.Require(!held || EveryMajorityHasCopy(), "a removal leaves a copy in every majority");
}

void ModelEtcd::StoreMachines(const Machines& machines) {
  view_.machines = machines;
  view_.machines_revision = ++view_.revision;
}

void ModelEtcd::StoreRecord(const std::string& holder, const std::string& text) {
  record_ = {holder, text, ++view_.revision, {}};
}

void ModelEtcd::DeleteNodeRecord(const std::string& node) {
  view_.node_records.erase(node);
  snapshots_.erase(node);
  ++view_.revision;
}

void ModelEtcd::BeginLog(ModelDisk& disk) {
  disk.has_node_data = true;
  disk.snapshot = ++last_index_;
  first_index_ = last_index_ + 1;
  view_.has_log = true;
}

void ModelEtcd::RunNode(ModelHost& host, bool takes_snapshot) {
  const auto has_snapshot = [this](const ModelHost& peer) {
    return peer.supervisor.node_is_ready && RunsOn(peer) && Continues(peer.disk.snapshot);
  };
  bool& is_ready = host.supervisor.node_is_ready;
  if (takes_snapshot && (is_ready || std::ranges::any_of(hosts_, has_snapshot))) {
    host.disk.snapshot = ++last_index_;
  }
  is_ready = is_ready || Continues(host.disk.snapshot);
  snapshots_[host.folder.self.name] = host.disk.snapshot;
  view_.has_log = true;
  UpdateNodeRecords();
}

void ModelEtcd::Trim() {
  std::vector<std::uint64_t> snapshots;
  for (const auto& [name, snapshot] : snapshots_) {
    snapshots.push_back(snapshot);
  }
  const auto responding =
      std::ranges::count_if(view_.members, [this](const Member& each) { return Runs(each); });
  snapshots.resize(std::max(snapshots.size(), static_cast<std::size_t>(responding)));
  std::ranges::sort(snapshots, std::greater());
  const std::uint64_t first = snapshots[snapshots.size() / 2] + 1;
  if (first <= first_index_) {
    return;
  }
  ++findings_.events["trim"];
  first_index_ = first;
  UpdateNodeRecords();
  // The leader cannot know that the disk behind a record is lost.
  const bool has_lost_disk = std::ranges::any_of(
      view_.members, [this](const Member& each) { return FindDisk(each) == nullptr; });
  findings_.Require(has_lost_disk || EveryMajorityHasCopy(),
                    "a trim leaves a copy in every majority");
}

const ModelDisk* ModelEtcd::FindDisk(const Member& member) const {
  for (const ModelHost& host : hosts_) {
    if (host.disk.member_id == member.id && !host.disk.is_damaged && !host.folder.is_misplaced) {
      return &host.disk;
    }
  }
  return nullptr;
}

bool ModelEtcd::EveryMajorityHasCopy() const {
  int balance = 0;
  for (const Member& member : view_.members) {
    if (!member.is_learner) {
      const ModelDisk* disk = FindDisk(member);
      balance += disk != nullptr && Continues(disk->snapshot) ? 1 : -1;
    }
  }
  return balance >= 0;
}

void ModelEtcd::UpdateNodeRecords() {
  for (const auto& [name, snapshot] : snapshots_) {
    view_.node_records[name] = Continues(snapshot);
  }
  ++view_.revision;
}

}  // namespace holdfast::cluster
