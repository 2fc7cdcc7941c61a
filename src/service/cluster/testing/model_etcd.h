// A model of one etcd cluster: its members, the keys that supervisors read, and the log that the
// nodes keep in it. It checks that no decision costs a majority its whole copy of the state (I15).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "service/cluster/observation.h"
#include "service/cluster/testing/model_host.h"

namespace holdfast::cluster {

class ModelEtcd {
 public:
  // `hosts` and `findings` must outlive the object.
  ModelEtcd(std::uint64_t etcd_id, const Member& first, const ModelHosts& hosts,
            ModelFindings& findings);

  const View& view() const { return view_; }
  // Returns the administrators' record, with the view.
  StoredRecord ReadRecord() const;
  // Whether this host runs one of the members.
  bool RunsOn(const ModelHost& host) const;
  bool Runs(const Member& member) const;
  bool HasQuorum() const;
  // Returns the ID of the leader, or 0 without a quorum.
  std::uint64_t FindLeader() const;

  // The caller of each change must have checked that there is a quorum.
  void AddLearner(std::uint64_t id, const Machine& machine);
  void Promote(std::uint64_t id);
  void RemoveMember(std::uint64_t id);
  void MoveLeader(std::uint64_t id) { preferred_leader_ = id; }
  void StoreMachines(const Machines& machines);
  void StoreRecord(const std::string& holder, const std::string& text);
  void DeleteNodeRecord(const std::string& node);

  // Starts the log behind a snapshot on this disk, as a recovery does.
  void BeginLog(ModelDisk& disk);
  // Lets the host's node follow the log. If it `takes_snapshot` and is behind the log, it fetches
  // one from a peer. Once it is ready, it has the state in memory.
  void RunNode(ModelHost& host, bool takes_snapshot);
  // Trims as the leader does when the log is too large to wait for all live nodes.
  void Trim();

 private:
  bool Continues(std::uint64_t snapshot) const { return snapshot + 1 >= first_index_; }
  // Returns null if the member's data is lost, or if the rest of its disk is damaged.
  const ModelDisk* FindDisk(const Member& member) const;
  // This is I15, judged by the disks. A fault can break it, but no decision may.
  bool EveryMajorityHasCopy() const;
  void UpdateNodeRecords();

  const ModelHosts& hosts_;
  ModelFindings& findings_;
  View view_;
  StoredRecord record_;
  std::uint64_t preferred_leader_ = 0;
  std::uint64_t first_index_ = 1;
  std::uint64_t last_index_ = 0;
  std::map<std::string, std::uint64_t> snapshots_;  // These are the node records.
};

}  // namespace holdfast::cluster
