#include "orders/admin/compare.h"

#include <map>

#include <fmt/core.h>

#include "common/base/id.h"
#include "orders/core/consistency.h"

namespace holdfast::orders {
namespace {

struct LedgerPage {
  std::vector<Entry> entries;
  std::string next;
  static void Fields(auto& self, auto& io) {
    io("entries", self.entries).Maybe("next_page", self.next);
  }
};

struct RoleSeen {
  std::string role;
  static void Fields(auto& self, auto& io) { io("role", self.role); }
};

Status ForEachEntry(const Desk& desk, const std::function<void(const Entry&)>& visit) {
  std::string next;
  do {
    const Result<LedgerPage> page = desk.Read<LedgerPage>("/v1/ledger?limit=500&page=" + next);
    if (!page.ok()) {
      return page.error();
    }
    std::for_each(page->entries.begin(), page->entries.end(), visit);
    next = page->next;
  } while (!next.empty());
  return {};
}

void NoteDifference(Comparison& all, Comparison::Difference&& one) {
  all.equal = false;
  ++(one.is == "missing" ? all.missing : one.is == "doubled" ? all.doubled : all.different);
  if (all.differences.size() < Books::kFlawsListed) {
    all.differences.push_back(std::move(one));
  }
}

}  // namespace

Result<Comparison> Compare(const Desk& home, const Desk& mirror) {
  Comparison all;
  for (const auto& [side, desk] : {std::pair("mirror", &mirror), std::pair("home", &home)}) {
    const Result<RoleSeen> seen = desk->Read<RoleSeen>("/v1/status");
    if (seen.ok() && seen->role != side) {
      return InvalidArgument(side, "the store of `serve`, then that of `follow`",
                             fmt::format("what is named as the {} is a {}", side, seen->role));
    }
    const Result<Books> books = seen.ok() ? desk->Read<Books>("/v1/books") : seen.error();
    if (!books.ok()) {
      return books.error().WithContext(side);
    }
    for (const Books::Flaw& flaw : books->flaws) {
      NoteDifference(all, {side, flaw.is, flaw.key, flaw.detail});
    }
    all.unsent = books->unsent;
  }
  // The mirror first: whatever it has then, the home has had for longer.
  std::map<std::string, Id128> mirrored;
  Status status = ForEachEntry(
      mirror, [&](const Entry& entry) { mirrored[entry.operation] = Hash128(ToJson(entry)); });
  if (!status.ok()) {
    return status.error().WithContext("mirror");
  }
  status = ForEachEntry(home, [&](const Entry& entry) {
    const auto copy = mirrored.extract(entry.operation);
    if (!copy.empty() && copy.mapped() == Hash128(ToJson(entry))) {
      ++all.same;
    } else {
      NoteDifference(all,
                     {"mirror", copy.empty() ? "missing" : "different", "ledger/" + entry.operation,
                      fmt::format("{} at {}", NameOf(entry.kind), TimeText(entry.at))});
    }
  });
  if (!status.ok()) {
    return status.error().WithContext("home");
  }
  for (const auto& [operation, hash] : mirrored) {
    NoteDifference(all, {"home", "missing", "ledger/" + operation, "only the mirror has it"});
  }
  return all;
}

}  // namespace holdfast::orders
