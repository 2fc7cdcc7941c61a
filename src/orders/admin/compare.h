// A home against its mirror, while both work. Their ledgers are compared entry by entry; that stock
// and orders fit its own ledger, each side checks itself.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/admin/admin_client.h"

namespace holdfast::orders {

struct Comparison {
  struct Difference {
    std::string in;  // home or mirror
    std::string is;
    std::string key;
    std::string detail;
    static void Fields(auto& self, auto& io) {
      io("in", self.in)("is", self.is)("key", self.key)("detail", self.detail);
    }
  };
  bool equal = true;
  std::int64_t same = 0;  // entries
  std::int64_t missing = 0;
  std::int64_t doubled = 0;
  std::int64_t different = 0;
  std::int64_t unsent = 0;  // events of the home: so many may be missing without a fault
  std::vector<Difference> differences;  // the first thousand
  static void Fields(auto& self, auto& io) {
    io("equal", self.equal)("same", self.same)("missing", self.missing)("doubled", self.doubled);
    io("different", self.different)("unsent", self.unsent)("differences", self.differences);
  }
};

Result<Comparison> Compare(const Desk& home, const Desk& mirror);

}  // namespace holdfast::orders
