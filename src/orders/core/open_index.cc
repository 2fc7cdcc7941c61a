#include "orders/core/open_index.h"

#include <algorithm>

namespace holdfast::orders {

Sweep::Sweep(Shop& shop, Table table, const std::vector<std::string>& lanes) : shop_(shop) {
  for (const std::string& lane : lanes) {
    lanes_.push_back({.table = table, .index = Index::kOpen, .partition = lane});
  }
}

Task<Result<std::vector<std::string>>> Sweep::Next(WallTime until, std::size_t limit) {
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < lanes_.size() && ids.size() < limit; ++i) {
    Select& lane = lanes_[next_++ % lanes_.size()];
    if (lane.after.empty()) {
      lane.until = MillisOf(until);  // for the whole round, or under load it would never end
    }
    lane.limit = limit - ids.size();
    Result<Answer> page = co_await ReadPage(shop_, Cause::kSweep, lane);
    if (!page.ok()) {
      if (ids.empty()) {
        co_return page.error();
      }
      break;
    }
    lane.after = std::move(page->next);
    for (const Record& record : page->records) {
      ids.push_back(TextOf(record, kId));
    }
  }
  co_return ids;
}

Task<Duration> AwaitLook(Shop& shop, Duration every, bool more) {
  constexpr int kFollowersRarer = 10;
  constexpr Duration kLeftToTheLeader = Seconds(30);
  const Duration pause = more ? Duration(0) : every;
  for (int looks = more ? 1 : kFollowersRarer; looks > 0; --looks) {
    co_await shop.world.Pause(pause);
    if (shop.Leads()) {
      co_return Duration(0);
    }
  }
  co_return kLeftToTheLeader;
}

Task<Result<std::vector<Open>>> OldestOpen(Shop& shop, Table table,
                                           const std::vector<std::string>& lanes,
                                           std::size_t each) {
  Errand errand(shop, Seconds(1));
  std::vector<Question> questions;
  for (const std::string& lane : lanes) {
    questions.emplace_back(
        Select{.table = table, .index = Index::kOpen, .partition = lane, .limit = each});
  }
  std::vector<Task<Heard>> reads;
  for (const Question& question : questions) {
    reads.push_back(errand.Send(Cause::kSweep, question));
  }
  const std::vector<Heard> pages = co_await All(reads);
  std::vector<Open> open;
  for (const Heard& page : pages) {
    if (!page.done()) {
      co_return page.error();
    }
    for (const Record& record : page.answer.records) {
      open.push_back({TextOf(record, kId), TimeOf(record, kDue)});
    }
  }
  std::stable_sort(open.begin(), open.end(),
                   [](const Open& a, const Open& b) { return a.due < b.due; });
  co_return open;
}

}  // namespace holdfast::orders
