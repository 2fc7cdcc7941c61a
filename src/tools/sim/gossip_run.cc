#include "tools/sim/gossip_run.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "tools/sim/gossip_simulation.h"

namespace holdfast::sim {
namespace {

constexpr Duration kLookEach = Millis(50);
constexpr Duration kWithinAMinute = Seconds(60);
constexpr Duration kStallAtMost = Seconds(2);

std::optional<Duration> UntilAllAgree(Company& company, Duration at_most = kWithinAMinute) {
  for (Duration passed{}; passed <= at_most; passed += kLookEach) {
    if (company.Agrees()) {
      return passed;
    }
    company.scheduler().RunFor(kLookEach);
  }
  return std::nullopt;
}

std::uint64_t SumOf(Company& company, std::uint64_t gossip::Tally::*count) {
  std::uint64_t sum = 0;
  for (std::size_t member = 0; member < company.size(); ++member) {
    sum += company.IsUp(member) ? company.At(member).Count().*count : 0;
  }
  return sum;
}

class GossipLife {
 public:
  GossipLife(const RunOptions& options, RunResult& result)
      : result_(result),
        dice_(Dice(options.seed).Split(7)),
        company_(dice_.Next(), 4 + dice_.Below(9)),
        cuts_(dice_.OneIn(3)),
        was_down_(company_.size()) {
    company_.network.lost = static_cast<int>(dice_.Below(50));
    company_.network.replayed = dice_.OneIn(2) ? 20 : 0;
    company_.network.regions = 1 + dice_.Below(3);
    company_.on_change = std::bind_front(&GossipLife::OnChange, this);
  }

  void Run() {
    constexpr std::size_t kSteps = 40;
    const std::string old_key(gossip::Keys::kShortest, 'o');
    const std::string new_key(gossip::Keys::kShortest, 'n');
    const std::vector<std::string> key_files{old_key, old_key + "\n" + new_key,
                                             new_key + "\n" + old_key, new_key};
    for (std::size_t member = 0; member < company_.size(); ++member) {
      company_.SetKeys(member, old_key);
      Start(member);
    }
    for (std::size_t step = 0; step < kSteps; ++step) {
      // One member after the other, and each of the three changes when all have the one before.
      for (std::size_t member = 0; member < company_.size(); ++member) {
        if (member % 10 == step % 10) {
          company_.SetKeys(member, key_files[step / 10]);
        }
      }
      Strike(dice_.Below(company_.size()));
      company_.scheduler().RunFor(Seconds(1));
    }
    ++result_.counts["key changed"];
    company_.network.is_cut = {};
    company_.network.lost = 0;
    company_.network.replayed = 0;
    company_.scheduler().RunFor(Seconds(10));
    if (!UntilAllAgree(company_, 3 * kWithinAMinute).has_value()) {
      Violated("liveness: members do not agree on who is there");
    }
    result_.counts["suspicion refuted"] += SumOf(company_, &gossip::Tally::refuted_own);
    result_.trace ^= company_.scheduler().trace();
    result_.events += company_.scheduler().events();
  }

 private:
  void Start(std::size_t member) {
    std::erase_if(believed_, [&](const auto& one) { return one.first.first == member; });
    company_.Start(member);
  }

  // The first seed stays: members that are all new and find no seed cannot find each other.
  void Strike(std::size_t member) {
    if (!company_.IsUp(member)) {
      if (dice_.OneIn(2)) {
        company_.LoseFile(member);
      }
      Start(member);
    } else if (member != 0 && dice_.OneIn(5)) {
      company_.Kill(member);
      was_down_[member] = true;
    } else if (cuts_ && dice_.OneIn(5)) {
      const bool both_ways = dice_.OneIn(2);
      company_.network.is_cut = [member, both_ways](std::size_t from, std::size_t to) {
        return (from < member && to >= member) || (both_ways && from >= member && to < member);
      };
    } else if (dice_.OneIn(2) && company_.scheduler().now() >= may_stall_at_) {
      company_.Stall(member, dice_.UpTo(kStallAtMost));
      may_stall_at_ = company_.scheduler().now() + 2 * kStallAtMost;
    }
  }

  void OnChange(std::size_t member, const gossip::Rumour& word) {
    const std::size_t other = Company::NumberOf(word.card.name);
    std::uint64_t& believed = believed_[{member, other}];
    if (word.incarnation < believed) {
      Violated(fmt::format("incarnations: {} believes {} of {} after {}", Company::NameOf(member),
                           word.incarnation, word.card.name, believed));
    }
    believed = word.incarnation;
    if (word.state == gossip::State::kDead) {
      ++result_.counts["member found dead"];
      if (!cuts_ && !was_down_[other]) {
        Violated(fmt::format("false death: {} has {} for dead", Company::NameOf(member),
                             word.card.name));
      }
    }
  }

  void Violated(const std::string& rule) {
    result_.violation = result_.violation.empty() ? rule : result_.violation;
  }

  RunResult& result_;
  Dice dice_;
  Company company_;
  const bool cuts_;
  std::vector<bool> was_down_;
  BootTime may_stall_at_{};
  std::map<std::pair<std::size_t, std::size_t>, std::uint64_t> believed_;
};

// For each member and second: the mean, and the most.
std::pair<std::uint64_t, std::uint64_t> BytesOver(Company& company, Duration time) {
  std::vector<std::uint64_t> before;
  for (std::size_t member = 0; member < company.size(); ++member) {
    before.push_back(company.bytes_sent(member));
  }
  company.scheduler().RunFor(time);
  std::uint64_t sum = 0;
  std::uint64_t most = 0;
  for (std::size_t member = 0; member < company.size(); ++member) {
    sum += company.bytes_sent(member) - before[member];
    most = std::max(most, company.bytes_sent(member) - before[member]);
  }
  const auto seconds = static_cast<std::uint64_t>(time / Seconds(1));
  return {sum / company.size() / seconds, most / seconds};
}

void StartSoon(Company& company, std::size_t member) {
  company.scheduler().In(company.dice().UpTo(Seconds(2)),
                         [&company, member] { company.Start(member); });
}

void Overload(Company& company, std::size_t member, BootTime until) {
  if (company.scheduler().now() < until) {
    const Duration stall = company.dice().UpTo(kStallAtMost);
    company.Stall(member, stall);
    company.scheduler().In(stall + company.dice().UpTo(kStallAtMost),
                           [&company, member, until] { Overload(company, member, until); });
  }
}

void MeasureTrouble(Company& company, Duration time, GossipFigures& figures) {
  constexpr std::size_t kEveryNth = 20;
  company.network.lost = 50;
  for (std::size_t member = kEveryNth - 1; member + 1 < company.size(); member += kEveryNth) {
    Overload(company, member, company.scheduler().now() + time);
  }
  company.on_change = [&](std::size_t /*member*/, const gossip::Rumour& word) {
    const bool is_up = company.IsUp(Company::NumberOf(word.card.name));
    figures.false_deaths += is_up && word.state == gossip::State::kDead ? 1 : 0;
  };
  figures.troubled_bytes = BytesOver(company, time).first;
  company.scheduler().RunFor(gossip::Membership::kSuspectMin + kStallAtMost);
  figures.false_suspicions = SumOf(company, &gossip::Tally::refuted_own);
  company.on_change = {};
  company.network.lost = 0;
}

// The witnesses have seen the others die, under no lower incarnations than these will begin with.
std::optional<Duration> MeasureMassRestart(Company& company) {
  constexpr std::size_t kEveryNth = 10;
  std::vector<std::size_t> restarted;
  for (std::size_t member = 0; member < company.size(); ++member) {
    if (member % kEveryNth != kEveryNth - 1 && company.IsUp(member)) {
      company.Kill(member);
      company.LoseFile(member);
      restarted.push_back(member);
    }
  }
  company.scheduler().RunFor(kWithinAMinute);
  for (const std::size_t member : restarted) {
    StartSoon(company, member);
  }
  company.scheduler().RunFor(Seconds(2));
  const std::optional<Duration> rest = UntilAllAgree(company);
  return rest.has_value() ? std::optional(*rest + Seconds(2)) : std::nullopt;
}

}  // namespace

void AddGossipLife(const RunOptions& options, RunResult& result) {
  GossipLife(options, result).Run();
}

bool GossipFigures::AreReached() const {
  return new_member.value_or(kWithinAMinute) <= Seconds(5) &&
         dead_member.value_or(kWithinAMinute) <= Seconds(10) && false_deaths == 0 &&
         mass_restart.value_or(kWithinAMinute) <= Seconds(30);
}

GossipFigures MeasureGossip(std::uint64_t seed, std::size_t members, Duration troubled_for) {
  Company company(seed, members + 1);
  company.network.regions = 3;
  for (std::size_t member = 0; member < members; ++member) {
    StartSoon(company, member);
  }
  company.scheduler().RunFor(Seconds(2));
  UntilAllAgree(company);
  company.scheduler().RunFor(Seconds(20));  // until the news of that are told
  GossipFigures figures;
  std::tie(figures.quiet_bytes, figures.quiet_bytes_max) = BytesOver(company, Seconds(10));
  company.Start(members);
  figures.new_member = UntilAllAgree(company);
  company.scheduler().RunFor(Seconds(5));
  company.Kill(Company::kSeeds + company.dice().Below(members - Company::kSeeds));
  figures.dead_member = UntilAllAgree(company);
  MeasureTrouble(company, troubled_for, figures);
  figures.mass_restart = MeasureMassRestart(company);
  return figures;
}

}  // namespace holdfast::sim
