// The callers of the demonstration. They keep their own books, from what they asked for and from
// how it ended, and trust no sum of the service.
#pragma once

#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "orders/core/words.h"
#include "orders/server/loop.h"

namespace holdfast::orders {

class Crowd {
 public:
  static const std::vector<std::string>& Items();

  struct Tally {
    std::int64_t asked = 0;   // wishes
    std::int64_t stored = 0;  // that are known to have a record
    std::int64_t told = 0;    // their end
    std::int64_t repeats = 0;
    std::int64_t abandoned = 0;
    std::vector<std::string> surprises;

    // After Inquire.
    std::int64_t committed = 0;
    std::int64_t failed = 0;
    std::int64_t open = 0;
    std::int64_t never_arrived = 0;
    std::int64_t by_reconciler = 0;
    std::int64_t left_held = 0;           // reservations that had to expire
    std::map<std::string, Counts> units;  // `available` and `reserved` are not kept
    std::int64_t cents = 0;
  };

  Crowd(Loop& loop, std::string url, std::uint64_t seed)
      : loop_(loop), url_(std::move(url)), dice_(seed) {}

  Task<> StockUp();
  // Until so many operations are stored, with up to `pause` between two of one caller.
  Task<> GoShopping(std::int64_t operations, Duration pause);
  // Asks for the end of every wish by its key.
  Task<> Inquire();
  const Tally& tally() const { return tally_; }

 private:
  struct Wished {
    std::string key;
    Kind kind = Kind::kBuy;
    std::string path = {};
    std::string body = {};
    std::vector<Line> lines = {};  // of its order, or the item that comes in
    std::string operation = {};
    State told = State::kPending;
  };

  Wished& Receipt(const std::string& item);
  Wished& Draw();
  Task<> Press(Wished& wish, bool may_leave);
  // True: it has heard enough.
  bool Hear(Wished& wish, const fetch::Response& response);
  Task<> Shopper(std::int64_t operations, Duration pause);
  Task<> Inquirer();
  void Enter(const Wished& wish, const fetch::Response& response);

  Loop& loop_;
  const std::string url_;
  std::mt19937_64 dice_;
  std::deque<Wished> wishes_;
  std::vector<const Wished*> orders_;
  std::size_t inquired_ = 0;
  Tally tally_;
};

}  // namespace holdfast::orders
