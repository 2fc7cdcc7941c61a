// The membership protocol of one member. It implements SWIM (Das, Gupta and Motivala, DSN 2002)
// with the three extensions of Lifeguard (Dadgar, Phillips and Currey, 2018): local health,
// suspicion timeouts that shrink with confirmations, and notifying the suspect.
//
// Twice a second a member pings the next peer in turn. If the ack is overdue, it asks three others
// to ping that peer. A peer that none of them reaches becomes a suspect, and is declared dead
// unless it refutes the suspicion in time with a higher incarnation. Updates about members are
// piggybacked on all messages. The following goes beyond the papers:
//
//   - A sender that uses an old incarnation is sent the newer update about itself. So a member that
//     has lost its incarnation file does not stay dead.
//   - Before a member declares a suspect dead, it asks others for newer information.
//   - Members compare digests of their tables, and sync the buckets that differ. A new member joins
//     in the same way.
//   - A member that was paused extends its deadlines for others by the length of the pause.
//
// This class does no I/O, reads no clock, handles no signatures, and is not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gossip/protocol/link.h"
#include "gossip/protocol/member_table.h"
#include "gossip/protocol/message.h"

namespace holdfast::gossip {

// An encoded message to send, not yet signed.
struct Packet {
  std::string address;
  std::string bytes;
};

// One row of the member list.
struct Member {
  Update latest;
  LinkState link = LinkState::kUntried;
  std::optional<Duration> round_trip;
};

// The client addresses of the nodes of one cluster.
struct NodeAddresses {
  // These nodes are alive and not known to be unreachable. The nearest comes first.
  std::vector<std::string> reachable;
  std::vector<std::string> unreachable;
};

struct Stats {
  // This counts the alive, suspect, dead and left members, including the local one.
  std::array<std::size_t, 4> by_state{};
  // Lifeguard's local health score ranges from 0 (healthy) to 7.
  std::size_t health = 0;
  std::uint64_t suspicions = 0;  // This counts the suspicions that this member raised.
  // This counts the suspicions about this member that it refuted.
  std::uint64_t refuted_self = 0;
  std::uint64_t refuted_others = 0;
  // This counts the signs that another member has the same name.
  std::uint64_t name_conflicts = 0;
};

class Membership {
 public:
  static constexpr Duration kProbeInterval = Millis(500);
  static constexpr Duration kGossipInterval = Millis(200);
  // A suspicion lasts the minimum with three confirmations, and the maximum with none.
  static constexpr Duration kMinSuspicionTimeout = Seconds(4);
  static constexpr Duration kMaxSuspicionTimeout = Seconds(24);
  static constexpr Duration kDeadRetention = Seconds(3600);

  // `incarnation` should be higher than any that this member has used before. If it is not, the
  // other members correct it.
  Membership(MemberInfo self, std::uint64_t incarnation, std::uint64_t seed, BootTime now);

  // Sets the addresses through which this member joins. Its own address may be among them.
  void SetSeeds(std::vector<std::string> seeds);
  // Changes this member's description. A change raises the incarnation and is broadcast.
  void SetInfo(const MemberInfo& info);
  // Selects the cluster whose nodes this member needs to reach. These nodes are pinged more often,
  // but the load on each does not grow with the number of members.
  void TrackCluster(std::string cluster) { tracked_cluster_ = std::move(cluster); }
  // Pings the nodes of the tracked cluster now, to refresh their link state.
  void ProbeTrackedNodes(BootTime now);
  // Queues the messages that announce this member's departure.
  void Leave();

  // Handles a packet whose signature was verified. Returns false if it cannot be decoded.
  bool OnPacket(std::string_view bytes, BootTime now);
  // Runs the timers. It must be called again no later than NextWake().
  void Advance(BootTime now);
  BootTime NextWake() const;
  // The caller must store the incarnation before it sends the packets.
  std::uint64_t incarnation() const { return self_.incarnation; }
  std::vector<Packet> TakePackets() { return std::exchange(packets_, {}); }

  const MemberInfo& info() const { return self_.info; }
  std::size_t live_peers() const { return members_.live(); }
  // Returns all members, including this one, sorted by name.
  std::vector<Member> List(BootTime now) const;
  // Returns the addresses of the tracked cluster's nodes.
  NodeAddresses GetNodeAddresses(BootTime now) const;
  Stats GetStats() const;

  // This optional callback runs when an update about another member is applied.
  std::function<void(const Update&)> on_change;

 private:
  struct Probe {
    std::string target;
    BootTime sent{};
    BootTime check_at{};
    // The result affects only the link state, and raises no suspicion.
    bool link_only = false;
    bool is_indirect = false;  // The direct ping has timed out.
    bool reached = false;      // An ack has arrived, possibly through another member.
    std::size_t expected_nacks = 0;
    std::uint64_t incarnation = 0;  // This incarnation of the target failed to respond.
  };
  // A ping that this member sends at the request of the member at `address`.
  struct RelayedPing {
    std::string target;
    BootTime sent{};
    std::string address;
    std::uint64_t timestamp = 0;
    bool nacked = false;
  };
  struct Suspicion {
    BootTime since{};
    std::vector<std::uint32_t> accusers;
    int queries_sent = 0;  // This counts the rounds of kSuspectQuery messages.
    BootTime queried_at{};
  };
  // An update from a sync response may be much older than one that was piggybacked.
  enum class Source : std::uint8_t { kPiggybacked, kSyncResponse };

  // These methods spread and merge updates. They are defined in membership.cc.
  void CompensateForPause(BootTime now);
  bool MergeUpdate(const Update& update, Source source, BootTime now);
  void RefuteIfNeeded(const Update& update, BootTime now);
  void ApplyUpdate(Peer& peer, const Update& update, BootTime now);
  void ConfirmSuspicion(Peer& peer, std::uint32_t accuser);
  void SetIncarnation(std::uint64_t incarnation);
  void SendNewerUpdate(const Update& received, const std::string& address);
  void Send(const std::string& address, Message message);
  void SendGossip(BootTime now);
  void RequestSync(const std::string& address, BootTime now);
  void OnSyncRequest(const Message& message);
  void ContactSeedsAndDeadMembers(BootTime now);

  // These methods detect failures. They are defined in probes.cc.
  void StartProbe(Peer& peer, bool link_only, BootTime now);
  void Ping(Peer& peer, BootTime now);
  bool AdvanceProbe(Probe& probe, BootTime now);
  void AdvanceProbes(BootTime now);
  void Suspect(Peer& peer, BootTime now);
  void OnAck(const Message& message, BootTime now);
  void OnNack(const Message& message);
  void OnPingRequest(const Message& message, BootTime now);
  BootTime SuspicionDeadline(const Suspicion& suspicion) const;
  void AdvanceSuspicions(BootTime now);
  void DegradeLocalHealth();
  std::vector<Peer*> TrackedNodes() const;

  Update self_;
  const std::uint32_t hash_;
  Random random_;
  MemberTable members_{random_};
  std::vector<std::string> seeds_;
  std::string tracked_cluster_;
  std::vector<Packet> packets_;
  Stats stats_;

  std::vector<Probe> probes_;
  std::deque<RelayedPing> relayed_pings_;
  std::map<std::string, Suspicion> suspicions_;
  // The new incarnation is still to be sent to this many members.
  std::size_t self_broadcasts_left_ = 0;
  const BootTime started_at_;
  BootTime last_run_at_;
  BootTime next_probe_at_;
  BootTime next_gossip_at_;
  BootTime next_contact_at_;
  BootTime next_sync_at_;
  BootTime next_conflict_refutation_at_{};
  std::size_t contact_rounds_ = 0;
  bool sync_found_member_ = false;  // The current sync has brought an unknown member.
};

}  // namespace holdfast::gossip
