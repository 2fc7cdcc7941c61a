#include "gossip/protocol/member_table.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/crc32c.h"

namespace holdfast::gossip {
namespace {

std::uint64_t Mixed(std::uint64_t x) {
  x = (x ^ (x >> 30U)) * 0xbf58476d1ce4e5b9U;
  x = (x ^ (x >> 27U)) * 0x94d049bb133111ebU;
  return x ^ (x >> 31U);
}

// Four for each decimal digit of the number of members.
std::size_t TimesToSend(std::size_t members) {
  std::size_t times = 0;
  for (; members > 0; members /= 10) {
    times += 4;
  }
  return times;
}

}  // namespace

std::size_t Chance::Below(std::size_t bound) {
  state_ += 0x9e3779b97f4a7c15U;
  return Mixed(state_) % bound;
}

std::uint32_t HashOf(const std::string& name) {
  return static_cast<std::uint32_t>(Mixed(Crc32c(name))) | 1U << 31U;  // never 0
}

Peer* Roster::Find(const std::string& name) {
  const auto found = peers_.find(name);
  return found == peers_.end() ? nullptr : &found->second;
}

Peer* Roster::Add(const Rumour& word, BootTime now) {
  if (peers_.size() >= kMembersMax) {
    ForgetBefore(now);
  }
  if (peers_.size() >= kMembersMax) {
    return nullptr;
  }
  Peer& peer = peers_[word.card.name] = {word, now, {}, HashOf(word.card.name)};
  order_.push_back(&peer);
  std::swap(order_.back(), order_[chance_.Below(order_.size())]);
  Count(peer, true);
  return &peer;
}

void Roster::Change(Peer& peer, const Rumour& word, BootTime now) {
  Count(peer, false);
  if (peer.word.card.address != word.card.address || !IsLive(peer.word.state)) {
    peer.way = {};
  }
  peer.word = word;
  peer.since = now;
  Count(peer, true);
}

void Roster::Toggle(std::uint32_t hash, std::uint64_t incarnation) {
  const auto mark = static_cast<std::uint32_t>(Mixed(Mixed(hash) + incarnation));
  buckets_[hash % kBuckets] ^= mark;
  digest_ ^= mark;
}

void Roster::Count(const Peer& peer, bool in) {
  if (IsLive(peer.word.state)) {
    Toggle(peer.hash, peer.word.incarnation);
    live_ = in ? live_ + 1 : live_ - 1;
  }
}

void Roster::ForgetBefore(BootTime time) {
  const auto goes = [&](const Peer* peer) {
    return !IsLive(peer->word.state) && peer->since < time;
  };
  if (live_ == order_.size()) {
    return;
  }
  for (std::vector<News>& level : news_) {
    news_count_ -= std::erase_if(level, [&](const News& news) { return goes(news.peer); });
  }
  const auto gone = std::stable_partition(order_.begin(), order_.end(), std::not_fn(goes));
  std::for_each(gone, order_.end(),
                [&](const Peer* peer) { peers_.erase(std::string(peer->word.card.name)); });
  order_.erase(gone, order_.end());
}

Peer* Roster::Next() {
  while (live_ > 0) {
    turn_ = (turn_ + 1) % order_.size();
    if (IsLive(order_[turn_]->word.state)) {
      return order_[turn_];
    }
  }
  return nullptr;
}

std::vector<Peer*> Roster::Some(std::size_t count, const Peer* but) {
  std::vector<Peer*> some;
  const std::size_t first = order_.empty() ? 0 : chance_.Below(order_.size());
  for (std::size_t i = 0; i < order_.size() && some.size() < count; ++i) {
    Peer* peer = order_[(first + i) % order_.size()];
    if (peer != but && IsLive(peer->word.state)) {
      some.push_back(peer);
    }
  }
  return some;
}

void Roster::Spread(Peer& peer) {
  news_.resize(std::max(news_.size(), TimesToSend(live_ + 1)));
  news_.front().push_back({&peer, ++peer.news});
  // With nobody to tell, nothing would ever take the void ones out.
  if (++news_count_ > 2 * order_.size() + kBuckets) {
    for (std::vector<News>& level : news_) {
      news_count_ -=
          std::erase_if(level, [](const News& one) { return one.number != one.peer->news; });
    }
  }
}

void Roster::AddNews(Message& message) {
  std::size_t size = SizeOf(message);
  std::vector<std::pair<std::size_t, News>> sent;
  for (std::size_t times = 0; times < news_.size() && size <= kMessageBytes; ++times) {
    for (std::vector<News>& level = news_[times]; !level.empty(); level.pop_back(), --news_count_) {
      const News news = level.back();
      if (news.number != news.peer->news) {
        continue;
      }
      size += SizeOf(news.peer->word);
      if (size > kMessageBytes) {
        break;
      }
      message.rumours.push_back(news.peer->word);
      sent.emplace_back(times + 1, news);
    }
  }
  for (const auto& [times, news] : sent) {
    if (times < news_.size()) {
      news_[times].push_back(news);
      ++news_count_;
    }
  }
}

}  // namespace holdfast::gossip
