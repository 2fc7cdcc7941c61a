// Who is there: SWIM (Das, Gupta and Motivala, DSN 2002) with the local health, the confirmed
// suspicions and the word to the suspect of Lifeguard (Dadgar, Phillips and Currey, 2018).
//
// Twice a second a member pings the next one in turn; if the answer is overdue, three others are
// asked to. Whom none of them reaches is a suspect, and dead unless it refutes that in time with a
// higher incarnation. Rumours ride on all messages. Beyond the papers:
//
//   - Whoever speaks under an old incarnation is told the newer word about it, so a member that
//     has lost its file is not left dead.
//   - Before it takes a suspect for dead, a member asks others whether they know better.
//   - Members compare digests, and pull the buckets that differ. That is also how one joins.
//   - A member that has stood still adds that time to everybody's deadlines.
//
// No I/O, no clock, no signatures; not thread-safe.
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

struct Packet {
  std::string address;
  std::string bytes;
};

struct Member {
  Rumour word;
  WayState way = WayState::kUntried;
  std::optional<Duration> round_trip;
};

// The addresses for clients of the nodes of one cluster.
struct Ways {
  std::vector<std::string> good;  // alive and not known to be out of reach, the nearest first
  std::vector<std::string> bad;
};

struct Tally {
  std::array<std::size_t, 4> by_state{};  // alive, suspect, dead, left; with the member itself
  std::size_t health = 0;                 // 0: well; at most 7
  std::uint64_t suspicions = 0;           // that it has raised
  std::uint64_t refuted_own = 0;          // about itself
  std::uint64_t refuted_others = 0;
  std::uint64_t namesakes = 0;  // words about another member with its name
};

class Membership {
 public:
  static constexpr Duration kProbeEach = Millis(500);
  static constexpr Duration kNewsEach = Millis(200);
  // With three confirmations, and with none.
  static constexpr Duration kSuspectMin = Seconds(4);
  static constexpr Duration kSuspectMax = Seconds(24);
  static constexpr Duration kDeadKept = Seconds(3600);

  // `incarnation`: above all that it has used before, as far as it knows.
  Membership(Card self, std::uint64_t incarnation, std::uint64_t seed, BootTime now);

  // Addresses of members to begin with; its own may be among them.
  void SetSeeds(std::vector<std::string> seeds);
  void SetCard(const Card& card);
  // The cluster whose nodes it needs ways to. They are pinged more often, but each by about as many
  // members in a large company as in a small one.
  void Favour(std::string cluster) { favoured_ = std::move(cluster); }
  // Pings these nodes now.
  void MeasureWays(BootTime now);
  // Its last packets.
  void Leave();

  // False: it is no message.
  bool OnPacket(std::string_view bytes, BootTime now);
  void Advance(BootTime now);
  BootTime NextWake() const;
  // To be stored before the packets are sent.
  std::uint64_t incarnation() const { return self_.incarnation; }
  std::vector<Packet> TakePackets() { return std::exchange(packets_, {}); }

  const Card& card() const { return self_.card; }
  std::size_t live_peers() const { return roster_.live(); }
  // By name, with itself.
  std::vector<Member> List(BootTime now) const;
  Ways WaysToFavoured(BootTime now) const;
  Tally Count() const;

  // Runs when it believes something new of another member. May be empty.
  std::function<void(const Rumour&)> on_change;

 private:
  struct Probe {
    std::string target;
    BootTime sent{};
    BootTime look_at{};
    bool only_measures = false;  // says nothing about the member
    bool is_indirect = false;    // by now
    bool reached = false;        // by another member
    std::size_t nacks_owed = 0;
    std::uint64_t incarnation = 0;  // that has not answered
  };
  // A ping for another member.
  struct Errand {
    std::string target;
    BootTime sent{};
    std::string address;
    std::uint64_t stamp = 0;
    bool nacked = false;
  };
  struct Suspicion {
    BootTime since{};
    std::vector<std::uint32_t> accusers;
    int doubts = 0;  // that were sent
    BootTime doubted_at{};
  };
  enum class Source : std::uint8_t { kFresh, kPulled };

  // membership.cc: rumours.
  void NotePause(BootTime now);
  bool Hear(const Rumour& rumour, Source source, BootTime now);
  void HearOfSelf(const Rumour& rumour, BootTime now);
  void Believe(Peer& peer, const Rumour& rumour, BootTime now);
  void Confirm(Peer& peer, std::uint32_t accuser);
  void Incarnate(std::uint64_t incarnation);
  void Correct(const Rumour& heard, const std::string& address);
  void Send(const std::string& address, Message message);
  void SendNews(BootTime now);
  void Pull(const std::string& address, BootTime now);
  void OnPull(const Message& message);
  void Reach(BootTime now);

  // probes.cc: who answers.
  void StartProbe(Peer& peer, bool only_measures, BootTime now);
  void Ping(Peer& peer, BootTime now);
  bool AdvanceProbe(Probe& probe, BootTime now);
  void AdvanceProbes(BootTime now);
  void Accuse(Peer& peer, BootTime now);
  void OnAck(const Message& message, BootTime now);
  void OnNack(const Message& message);
  void OnPingFor(const Message& message, BootTime now);
  BootTime DeadlineOf(const Suspicion& suspicion) const;
  void AdvanceSuspicions(BootTime now);
  void FeelWorse();
  std::vector<Peer*> Favoured() const;

  Rumour self_;
  const std::uint32_t hash_;
  Chance chance_;
  Roster roster_{chance_};
  std::vector<std::string> seeds_;
  std::string favoured_;
  std::vector<Packet> packets_;
  Tally tally_;

  std::vector<Probe> probes_;
  std::deque<Errand> errands_;
  std::map<std::string, Suspicion> suspicions_;
  std::size_t own_news_ = 0;  // so many more members are to hear of its incarnation at once
  const BootTime started_at_;
  BootTime awake_at_;
  BootTime probe_at_;
  BootTime news_at_;
  BootTime reach_at_;
  BootTime may_pull_at_;
  BootTime may_rename_at_{};
  std::size_t reaches_ = 0;
  bool learned_ = false;  // a member, from the pull that is being answered
};

}  // namespace holdfast::gossip
