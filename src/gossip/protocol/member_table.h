// The other members as one knows them, and which of that is still news. No I/O, no clock.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/time.h"
#include "gossip/protocol/link.h"
#include "gossip/protocol/message.h"

namespace holdfast::gossip {

// SplitMix64: all chance of gossip comes from one seed.
class Chance {
 public:
  explicit Chance(std::uint64_t seed) : state_(seed) {}
  // `bound` is above 0.
  std::size_t Below(std::size_t bound);

 private:
  std::uint64_t state_;
};

std::uint32_t HashOf(const std::string& name);

struct Peer {
  Rumour word;  // the newest about it
  BootTime since{};
  Way way;
  std::uint32_t hash = 0;  // of its name
  std::uint32_t news = 0;  // rises with each word that is to be spread
};

class Roster {
 public:
  static constexpr std::size_t kMembersMax = 10'000;
  static constexpr std::size_t kBuckets = 128;

  explicit Roster(Chance& chance) : chance_(chance) {}

  // Null: unknown. A peer stays where it is until ForgetBefore.
  Peer* Find(const std::string& name);
  // Null: there are too many.
  Peer* Add(const Rumour& word, BootTime now);
  void Change(Peer& peer, const Rumour& word, BootTime now);
  // Those that are dead or have left since before that.
  void ForgetBefore(BootTime time);
  // The member itself counts in the digests.
  void CountSelf(std::uint32_t hash, std::uint64_t incarnation) { Toggle(hash, incarnation); }

  // In an order that is each member's own.
  const std::vector<Peer*>& all() const { return order_; }
  std::size_t live() const { return live_; }
  // The next one in turn, and up to `count` different ones by chance; only live ones.
  Peer* Next();
  std::vector<Peer*> Some(std::size_t count, const Peer* but);

  // Of names and incarnations of the live ones: equal where two members know the same.
  const std::array<std::uint32_t, kBuckets>& buckets() const { return buckets_; }
  std::uint32_t digest() const { return digest_; }

  // Its word goes out with the next messages, a number of times that grows as log N.
  void Spread(Peer& peer);
  // Adds what was sent least often, as far as there is room.
  void AddNews(Message& message);
  bool HasNews() const { return news_count_ > 0; }

 private:
  struct News {
    Peer* peer;
    std::uint32_t number;  // as Peer::news; an older one is void
  };
  void Toggle(std::uint32_t hash, std::uint64_t incarnation);
  void Count(const Peer& peer, bool in);

  Chance& chance_;
  std::unordered_map<std::string, Peer> peers_;  // never walked: its order is not ours
  std::vector<Peer*> order_;
  std::size_t turn_ = 0;
  std::size_t live_ = 0;
  std::array<std::uint32_t, kBuckets> buckets_{};
  std::uint32_t digest_ = 0;
  std::vector<std::vector<News>> news_;  // by how often it was sent; the newest last
  std::size_t news_count_ = 0;
};

}  // namespace holdfast::gossip
