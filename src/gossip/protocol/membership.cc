// What a member believes, and how it tells the others.
#include "gossip/protocol/membership.h"

#include <algorithm>
#include <tuple>

#include "common/base/planted.h"

namespace holdfast::gossip {
namespace {

constexpr std::size_t kFanOut = 3;
constexpr std::size_t kPulledMessagesMax = 16;
constexpr Duration kPullEach = Seconds(5);
constexpr Duration kReachEach = Seconds(1);
constexpr Duration kJoiningFor = Seconds(5);
// It is woken at least each kNewsEach.
constexpr Duration kLate = Millis(100);

bool IsNewer(const Rumour& a, const Rumour& b) {
  return std::tie(a.incarnation, a.state) > std::tie(b.incarnation, b.state);
}

}  // namespace

Membership::Membership(Card self, std::uint64_t incarnation, std::uint64_t seed, BootTime now)
    : self_{std::move(self), incarnation},
      hash_(HashOf(self_.card.name)),
      chance_(seed),
      started_at_(now),
      awake_at_(now),
      probe_at_(now + Duration(static_cast<Duration::rep>(chance_.Below(kProbeEach.count())))),
      news_at_(now),
      reach_at_(now),
      may_pull_at_(now) {
  roster_.CountSelf(hash_, incarnation);
  reaches_ = chance_.Below(Roster::kBuckets);
}

void Membership::SetSeeds(std::vector<std::string> seeds) {
  std::erase(seeds, self_.card.address);
  seeds_ = std::move(seeds);
}

void Membership::SetCard(const Card& card) {
  if (card != self_.card) {
    self_.card = card;
    Incarnate(self_.incarnation + 1);
  }
}

void Membership::Incarnate(std::uint64_t incarnation) {
  roster_.CountSelf(hash_, self_.incarnation);  // which takes it out
  self_.incarnation = incarnation;
  roster_.CountSelf(hash_, incarnation);
  own_news_ = 4 * kFanOut;
  for (const Peer* peer : roster_.Some(kFanOut, nullptr)) {
    Send(peer->word.card.address, {});
  }
}

void Membership::Leave() {
  self_.state = State::kLeft;
  for (const Peer* peer : roster_.Some(4 * kFanOut, nullptr)) {
    Send(peer->word.card.address, {});
  }
}

void Membership::NotePause(BootTime now) {
  const Duration pause = now - std::exchange(awake_at_, now) - kNewsEach;
  if (pause <= kLate) {
    return;
  }
  FeelWorse();
  // Their answers may be waiting in the socket, and would seem slow.
  for (Probe& probe : probes_) {
    probe.look_at = now + kProbeEach;
  }
  for (auto& [name, suspicion] : suspicions_) {
    suspicion.since += pause + kNewsEach;
    suspicion.doubted_at += pause + kNewsEach;
  }
}

bool Membership::OnPacket(std::string_view bytes, BootTime now) {
  const std::optional<Message> message = Decode(bytes);
  if (!message.has_value()) {
    return false;
  }
  NotePause(now);
  const Card& sender = message->from.card;
  if (sender.name == self_.card.name) {
    tally_.namesakes += sender.address != self_.card.address ? 1 : 0;
    return true;
  }
  Hear(message->from, Source::kFresh, now);
  const Source source = message->kind == Kind::kPulled ? Source::kPulled : Source::kFresh;
  for (const Rumour& rumour : message->rumours) {
    const bool is_stranger = Hear(rumour, source, now);
    learned_ = learned_ || (is_stranger && source == Source::kPulled);
  }
  if (message->from.state == State::kAlive) {
    Correct(message->from, sender.address);
  }
  switch (message->kind) {
    case Kind::kPing:
      if (message->target == self_.card.name) {  // else somebody else has had this address
        Send(sender.address,
             {.kind = Kind::kAck, .target = message->target, .stamp = message->stamp});
      }
      break;
    case Kind::kAck:
      OnAck(*message, now);
      if (message->digest != roster_.digest() && now >= may_pull_at_) {
        Pull(sender.address, now);
      }
      break;
    case Kind::kPingFor:
      OnPingFor(*message, now);
      break;
    case Kind::kNack:
      OnNack(*message);
      break;
    case Kind::kDoubt:
      if (!message->rumours.empty()) {
        Correct(message->rumours.front(), sender.address);
      }
      break;
    case Kind::kPull:
      OnPull(*message);
      break;
    case Kind::kPulled:
      if (learned_) {
        may_pull_at_ = now;  // there may be more where these came from
      }
      if (message->stamp != 0 && learned_) {
        Pull(sender.address, now);
      }
      break;
    case Kind::kNews:
      break;
  }
  return true;
}

// True if it was of a member that is new to this one.
bool Membership::Hear(const Rumour& rumour, Source source, BootTime now) {
  if (rumour.card.name == self_.card.name) {
    HearOfSelf(rumour, now);
    return false;
  }
  Peer* peer = roster_.Find(rumour.card.name);
  if (peer == nullptr) {
    peer = IsLive(rumour.state) ? roster_.Add({rumour.card, rumour.incarnation}, now) : nullptr;
    if (peer != nullptr && source == Source::kFresh) {
      roster_.Spread(*peer);
    }
    if (peer != nullptr && on_change) {
      on_change(peer->word);
    }
    return peer != nullptr;
  }
  // What was pulled may be old, or from the other side of a cut: the member gets its hearing.
  const bool may_be_wrong =
      source == Source::kPulled && rumour.state == State::kDead && IsLive(peer->word.state);
  const auto rank = std::tuple(rumour.incarnation, may_be_wrong ? State::kSuspect : rumour.state);
  const auto known = std::tuple(peer->word.incarnation, peer->word.state);
  if (rank > known ||
      (Planted(Bug::kOldIncarnationBelieved) && std::get<0>(rank) < std::get<0>(known))) {
    Rumour word = rumour;
    word.state = std::get<State>(rank);
    Believe(*peer, word, now);
  } else if (rank == known && rumour.state == State::kSuspect) {
    Confirm(*peer, rumour.accuser);
  }
  return false;
}

void Membership::Believe(Peer& peer, const Rumour& rumour, BootTime now) {
  if (suspicions_.erase(rumour.card.name) > 0 && rumour.state == State::kAlive) {
    ++tally_.refuted_others;
  }
  roster_.Change(peer, rumour, now);
  roster_.Spread(peer);
  if (rumour.state == State::kSuspect) {
    suspicions_[rumour.card.name] = {now, {rumour.accuser}};
  }
  if (on_change) {
    on_change(rumour);
  }
}

// Each other member that has probed it in vain shortens the suspicion.
void Membership::Confirm(Peer& peer, std::uint32_t accuser) {
  std::vector<std::uint32_t>& accusers = suspicions_.at(peer.word.card.name).accusers;
  if (accusers.size() <= kFanOut && std::count(accusers.begin(), accusers.end(), accuser) == 0) {
    accusers.push_back(accuser);
    peer.word.accuser = accuser;
    roster_.Spread(peer);
  }
}

void Membership::HearOfSelf(const Rumour& rumour, BootTime now) {
  const bool is_other = rumour.card != self_.card;
  if (self_.state == State::kLeft ||
      !(IsNewer(rumour, self_) || (rumour.incarnation == self_.incarnation && is_other))) {
    return;
  }
  // Two that have one name must not outbid each other as fast as they can.
  if (rumour.card.address != self_.card.address) {
    if (now < may_rename_at_) {
      return;
    }
    tally_.namesakes += may_rename_at_ != BootTime{} ? 1 : 0;
    may_rename_at_ = now + kSuspectMin;
  }
  if (rumour.state == State::kSuspect) {
    ++tally_.refuted_own;
    FeelWorse();
  }
  Incarnate(rumour.incarnation + 1);
}

// Tells what it knows better.
void Membership::Correct(const Rumour& heard, const std::string& address) {
  const Peer* peer = roster_.Find(heard.card.name);
  if (peer != nullptr &&
      (IsNewer(peer->word, heard) ||
       (peer->word.incarnation == heard.incarnation && peer->word.card != heard.card))) {
    Send(address, {.rumours = {peer->word}});
  }
}

void Membership::Send(const std::string& address, Message message) {
  message.from = self_;
  message.digest = roster_.digest();
  if (message.kind != Kind::kPulled) {
    roster_.AddNews(message);
  }
  packets_.push_back({address, Encode(message)});
}

void Membership::SendNews(BootTime now) {
  news_at_ = now + kNewsEach;
  for (std::size_t i = 0; i < kFanOut && (roster_.HasNews() || own_news_ > 0); ++i) {
    own_news_ -= std::min<std::size_t>(own_news_, 1);
    for (const Peer* peer : roster_.Some(1, nullptr)) {
      Send(peer->word.card.address, {});
    }
  }
}

void Membership::Pull(const std::string& address, BootTime now) {
  may_pull_at_ = now + kPullEach;
  learned_ = false;
  const auto& buckets = roster_.buckets();
  Send(address, {.kind = Kind::kPull, .buckets = {buckets.begin(), buckets.end()}});
}

// From a bucket by chance on, so that one who asks again gets others.
void Membership::OnPull(const Message& message) {
  if (message.buckets.size() != Roster::kBuckets) {
    return;
  }
  const std::size_t first = chance_.Below(Roster::kBuckets);
  std::vector<std::pair<std::size_t, const Peer*>> wanted;
  for (const Peer* peer : roster_.all()) {
    const std::size_t bucket = peer->hash % Roster::kBuckets;
    if (message.buckets[bucket] != roster_.buckets()[bucket]) {
      wanted.emplace_back((bucket + first) % Roster::kBuckets, peer);
    }
  }
  // The live ones first: there may be far more of the others.
  std::stable_sort(wanted.begin(), wanted.end(), [](const auto& a, const auto& b) {
    return std::pair(!IsLive(a.second->word.state), a.first) <
           std::pair(!IsLive(b.second->word.state), b.first);
  });
  auto next = wanted.begin();
  for (std::size_t sent = 1; sent <= kPulledMessagesMax; ++sent) {
    Message part{.kind = Kind::kPulled, .from = self_};
    for (std::size_t size = SizeOf(part);
         next != wanted.end() && (size += SizeOf(next->second->word)) <= kMessageBytes; ++next) {
      part.rumours.push_back(next->second->word);
    }
    part.stamp = sent == kPulledMessagesMax && next != wanted.end() ? 1 : 0;
    Send(message.from.card.address, std::move(part));
    if (next == wanted.end()) {
      break;
    }
  }
}

// Seeds and the dead are tried now and then, so that two halves find each other after a cut. The
// more members there are, the less often each does it.
void Membership::Reach(BootTime now) {
  constexpr std::size_t kEveryNth = 10;
  reach_at_ = now + kReachEach;
  const std::size_t live = roster_.live();
  const bool joins = live == 0 || now < started_at_ + kJoiningFor;
  const bool is_turn = ++reaches_ % kEveryNth == 0;
  if (!seeds_.empty() && (joins || (is_turn && chance_.Below(live) < seeds_.size()))) {
    Pull(seeds_[(reaches_ / (joins ? 1 : kEveryNth)) % seeds_.size()], now);
  }
  if (is_turn && !roster_.all().empty()) {
    const Peer& peer = *roster_.all()[chance_.Below(roster_.all().size())];
    if (peer.word.state == State::kDead) {
      Send(peer.word.card.address,
           {.kind = Kind::kPing, .target = peer.word.card.name, .rumours = {peer.word}});
    }
    roster_.ForgetBefore(now - kDeadKept);
  }
}

void Membership::Advance(BootTime now) {
  NotePause(now);
  AdvanceProbes(now);
  AdvanceSuspicions(now);
  if (now >= reach_at_) {
    Reach(now);
  }
  if (now >= news_at_) {
    SendNews(now);
  }
}

BootTime Membership::NextWake() const {
  BootTime wake = std::min({probe_at_, news_at_, reach_at_});
  for (const Probe& probe : probes_) {
    wake = std::min(wake, probe.look_at);
  }
  return wake;  // suspicions and errands need be no more exact than news
}

std::vector<Member> Membership::List(BootTime now) const {
  std::vector<Member> members{{self_, WayState::kOpen, {}}};
  for (const Peer* peer : roster_.all()) {
    members.push_back({peer->word, peer->way.StateAt(now), peer->way.round_trip()});
  }
  std::sort(members.begin(), members.end(),
            [](const Member& a, const Member& b) { return a.word.card.name < b.word.card.name; });
  return members;
}

Ways Membership::WaysToFavoured(BootTime now) const {
  // Round trips that differ by less are the same: then each member has a node of its own liking.
  constexpr Duration kStep = Millis(2);
  std::vector<Peer*> nodes = Favoured();
  const auto rank = [&](const Peer* peer) {
    return peer->way.round_trip().value_or(Seconds(1)) / kStep;
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](const Peer* a, const Peer* b) { return rank(a) < rank(b); });
  Ways ways;
  for (const Peer* node : nodes) {
    const bool good =
        node->word.state == State::kAlive && node->way.StateAt(now) <= WayState::kOpen;
    (good ? ways.good : ways.bad).push_back(node->word.card.client_address);
  }
  // A node that was there before under another name.
  std::erase_if(ways.bad, [&](const std::string& address) {
    return std::count(ways.good.begin(), ways.good.end(), address) > 0;
  });
  return ways;
}

Tally Membership::Count() const {
  Tally tally = tally_;
  tally.by_state[0] = 1;
  for (const Peer* peer : roster_.all()) {
    ++tally.by_state[static_cast<std::size_t>(peer->word.state) - 1];
  }
  return tally;
}

}  // namespace holdfast::gossip
