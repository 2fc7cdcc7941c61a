// What a supervisor knows about its own machine, the other machines and etcd. The decisions in
// startup.h and maintenance.h depend on nothing else.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/cluster/machines.h"

namespace holdfast::cluster {

// The numbers are stored and sent, so they never change.
enum class Phase : std::uint8_t {
  kEmpty = 0,     // The disk has never belonged to a cluster.
  kFounding = 1,  // It starts a new cluster, which nobody may join yet.
  kJoining = 2,   // It has added a learner for itself.
  kVoter = 3,
  kNoMember = 4,  // It belongs to a cluster, but has no member now.
};

// How far a machine with cluster.stop_delay has got. The numbers are sent, so they never change.
enum class Stopping : std::uint8_t {
  kNo = 0,
  kWaiting = 1,  // It was told to stop, but keeps serving.
  kLeaving = 2,  // It may stop at any moment.
};

struct ClusterId {
  std::uint64_t etcd_id = 0;
  // It is 0 for a founded cluster. Each recovery chooses a higher one, and replaces all clusters
  // with a lower one.
  std::uint64_t generation = 0;
  std::uint64_t token_floor = 0;  // The floor of that recovery.

  bool operator==(const ClusterId&) const = default;
};

// What a machine records on its disk.
struct Membership {
  std::string name;
  Phase phase = Phase::kEmpty;
  ClusterId cluster;
  std::uint64_t member_id = 0;
  // The last list of machines that it has read from etcd, or else the configured one.
  Machines machines;
  // The machines that the cluster's recovery has asked, whether or not they responded. It is empty
  // for a founded cluster, and for a recovery by release 0.4.0.
  Machines asked = {};

  // Whether the cluster's recovery has asked each of these machines, or the cluster lists it now.
  // A recovery that did not record whom it asked counts as knowing of every machine.
  bool KnowsOf(const Machines& others) const;

  bool operator==(const Membership&) const = default;
};

// What an etcd member says about itself.
struct MemberStatus {
  std::uint64_t etcd_id = 0;
  std::uint64_t member_id = 0;
  std::string version;
  bool leads = false;
  bool no_space = false;
  std::uint64_t file_bytes = 0;
  std::uint64_t used_bytes = 0;
};

struct Member {
  std::uint64_t id = 0;
  std::string name;  // It is empty until the member has started.
  std::string peer_url;
  bool is_learner = false;
};

// The result of linearizable reads, which succeed only while etcd has a quorum.
struct View {
  std::uint64_t etcd_id = 0;
  std::int64_t revision = 0;
  std::vector<Member> members;
  // The machines that should have a member. It is empty until the first voter has stored it.
  Machines machines;
  std::int64_t machines_revision = 0;
  bool are_machines_unverified = false;  // Release 0.3.0 has stored the list, without a duplicate.
  bool has_log = false;
  // For the name of each node with a record, whether the log continues its synced snapshot.
  std::map<std::string, bool> node_records;
  std::set<std::uint64_t> damaged_members;  // The IDs that any node's record names as damaged.
  bool has_damaged_value = false;           // Such a value has been read as empty.

  // Whether this node's record claims a whole copy. The disk may have been lost since.
  bool ClaimsCopy(const std::string& node) const;
  // Returns the machines of the voters, including those that are no longer listed.
  Machines VotingMachines() const;

  // These return null if there is no such member or machine.
  const Member* FindMember(std::uint64_t id) const;
  const Member* MemberOf(const Machine& machine) const;
  const Machine* MachineOf(const Member& member) const;
};

// What administrators keep in the cluster's etcd about the change that is in progress. A supervisor
// does not interpret the text.
struct StoredRecord {
  static constexpr std::size_t kHolderBytesMax = 1024;
  static constexpr std::size_t kTextBytesMax = 64UZ * 1024;

  std::string holder;  // A request that names another holder is refused.
  std::string text;
  std::int64_t revision = 0;  // It is 0 if no record has ever been stored.
  View view;                  // It was read after the record.
};

// The status that a supervisor reports to other supervisors and to `holdfast cluster`.
struct Report {
  Membership membership;
  std::string instance;  // It is random, and differs for each run of a supervisor.
  std::string version;
  WallTime time{};
  bool is_empty = false;         // The disk has neither a membership nor a node's data.
  bool has_backups = false;      // It is empty, but has backups, so no new cluster may be founded.
  Id128 log_id{};                // That of its node, or zero.
  std::uint64_t last_token = 0;  // The highest fencing token that its node has seen.
  std::string volume;            // With cluster.follow_nodes, the random ID of an empty disk.
  Machines configured;           // The list in the configuration file.
  std::optional<MemberStatus> member;
  bool has_quorum = false;  // Its own member has just served a linearizable read.
  std::optional<View> view;
  bool has_blocked_stream = false;  // Its member can hardly write any more to one of its peers.
  bool node_runs = false;
  bool node_is_ready = false;
  bool node_is_outdated = false;  // The node was started with another list of machines.
  std::uint64_t free_bytes = 0;
  WallTime certificates_expire{};
  std::string problem;
  std::string damage;              // What is wrong with the node or with the files outside of etcd.
  bool member_is_damaged = false;  // Its member has returned a damaged value to the supervisor.
  bool lacks_node_data = false;    // Its node has not yet joined a log.
  bool needs_restart = false;      // Its node.ca or node.key has changed since etcd was started.
  bool awaits_tier = false;        // Its region has never reached the tier, and grants nothing.
  Stopping stopping = Stopping::kNo;
  std::vector<std::string> warnings;  // The alarms about its disk, certificates and backups.
  std::string region;      // With global.follow_voters, this is the setting global.region.
  Machines callers;        // The supervisors that have recently asked for this report.
  std::string invitation;  // The CA certificate that its owner offers; see invitations.h.
  std::vector<std::string> accepted_invitations;  // tls::IssuerOf of each one that it trusts.

  // Whether this machine serves a quorum from before the recovery of `recovered`, with a voter of
  // which that recovery did not know. Such a recovery is void, and replaces nothing.
  bool Voids(const Membership& recovered) const;
};

// The result of asking one machine.
struct Contact {
  Machine machine;
  std::optional<Report> report;
  std::string error;        // Why there is no report.
  Duration clock_offset{};  // How far that machine's clock is ahead of ours.
};

struct Observation {
  std::vector<Contact> contacts;  // They include this machine, asked through its listed address.
  std::optional<View> view;

  // Returns null if that machine was not asked or did not respond.
  const Report* ReportOf(const std::string& name) const;
  // Returns the report of the machine that runs this member, or null.
  const Report* ReportOf(const Member& member) const;
  bool IsHealthy(const Member& member) const;
  // Whether the member has returned a damaged value to a node or to its supervisor.
  bool IsDamaged(const Member& member) const;
  // Whether the disk of the member's machine is known to rebuild the state without a peer (I15).
  bool HasCopy(const Member& member) const;
  // Whether the machine responds, and wants its node to run.
  bool RunsNode(const std::string& name) const;
  // Returns the name of a node that has a record but no member, or an empty string. The leader
  // trims behind a majority of the records, so it must be deleted before the members change again.
  std::string FindStrayRecord() const;
  // Returns a report that makes the recovery of `recovered` void, or null.
  const Report* FindOverlookedQuorum(const Membership& recovered) const;
  // Returns the report of a voter in the cluster with the highest generation, or null. It ignores
  // void recoveries.
  const Report* NewestCluster() const;
  // Returns a text that identifies the disks of these machines if all are empty, and otherwise an
  // empty string. It is never the same again once one of them has been used or wiped.
  std::string DescribeEmptyVolumes(const Machines& machines) const;
  // Whether exactly the listed machines have members, and all of those vote.
  bool IsComplete() const;
  // When etcd removes a member, it applies nothing else until its writes to that member have ended.
  // If that machine has gone silent, a write can block for 5 s or more, and etcd has no setting to
  // shorten that. It closes the connection afterwards, so a removal need only wait.
  bool WouldRemovalStall() const;
};

// Returns the one remedy for all damage on this machine.
std::string ReplaceAdvice(const std::string& name);

// Returns why a machine cannot be reached, or how its clock differs. It is empty if all is well.
std::string DescribeContact(const Contact& contact);

}  // namespace holdfast::cluster
