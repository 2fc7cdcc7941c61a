// Puts events back into the index of unfinished work, from where the relay sends them as usual.
#include "orders/core/replay.h"

#include <map>

#include "orders/core/outbox.h"

namespace holdfast::orders {

Task<Result<ReplayedPage>> ReplayEvents(StoreClient& store, const ListQuery& query,
                                        std::string destination) {
  HF_CHECK(!query.backward, "events are replayed in the order in which they happened");
  const Result<ListPage> page = co_await ListLedger(store, Cause::kRelay, query);
  if (!page.ok()) {
    co_return page.error();
  }
  // An event is reopened after the earlier ones of its order, so that it cannot overtake them.
  std::map<std::int64_t, std::vector<Write>> by_seq;
  for (const ListedEntry& listed : page->entries) {
    if (!listed.entry.ok()) {
      co_return listed.entry.error();
    }
    const LedgerEntry& entry = *listed.entry;
    by_seq[entry.seq()].push_back(ReopenWrite(destination, {entry.aggregate(), entry.seq()},
                                              entry.operation, store.env().NowMillis(),
                                              store.seal()));
  }
  for (const auto& writes : by_seq) {
    const Status written = co_await SendWrites(store, Cause::kMark, writes.second);
    if (!written.ok()) {
      co_return written.error();
    }
  }
  co_return ReplayedPage{std::ssize(page->entries), page->more ? page->last : ""};
}

}  // namespace holdfast::orders
