// Compares a home region with its mirror while both are running. Their ledgers are compared entry
// by entry. Each side checks by itself that its stock and orders match its ledger.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/admin/admin_client.h"

namespace holdfast::orders {

struct Comparison {
  struct Difference {
    std::string in;  // "home" or "mirror".
    std::string type;
    std::string key;
    std::string detail;
    static void Fields(auto& self, auto& io) {
      io("in", self.in)("is", self.type)("key", self.key)("detail", self.detail);
    }
  };
  bool equal = true;
  std::int64_t same = 0;  // Ledger entries that are equal on both sides.
  std::int64_t missing = 0;
  std::int64_t doubled = 0;
  std::int64_t different = 0;
  // The home's unsent events. This many entries may be missing without a fault.
  std::int64_t unsent = 0;
  std::vector<Difference> differences;  // Only the first thousand.
  static void Fields(auto& self, auto& io) {
    io("equal", self.equal)("same", self.same)("missing", self.missing)("doubled", self.doubled);
    io("different", self.different)("unsent", self.unsent)("differences", self.differences);
  }
};

Result<Comparison> Compare(const AdminClient& home, const AdminClient& mirror);

}  // namespace holdfast::orders
