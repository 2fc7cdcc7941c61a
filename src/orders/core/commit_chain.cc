// Concurrent transactions form parallel chains, which join again when the load falls.
#include "orders/core/commit_chain.h"

#include "orders/core/ledger_list.h"

namespace holdfast::orders {

Task<> CommitChain::Start(StoreClient& store) {
  const ListQuery newest{.backward = true, .limit = 1};
  const Result<ListPage> page = co_await ListLedger(store, Cause::kLookup, newest);
  if (page.ok() && !page->entries.empty()) {
    Add(page->entries.front().operation);
  } else if (page.ok() && !page->more && !named_last_.has_value()) {
    named_last_ = "";
  }
  co_return Done();
}

CommitChain::Link CommitChain::Take() {
  if (unnamed_.empty()) {
    return {named_last_};
  }
  named_last_ = std::move(unnamed_.front());
  unnamed_.pop_front();
  Link link{named_last_, true};
  // Each commit adds one operation, so the queue shrinks only if a link can have two.
  if (!unnamed_.empty()) {
    *link.operations += unnamed_.front();
    unnamed_.pop_front();
  }
  return link;
}

void CommitChain::GiveBack(const Link& link) {
  if (link.is_first_mention) {
    for (std::string& operation : SplitIds(link.operations.value_or(""))) {
      unnamed_.push_front(std::move(operation));
    }
  }
}

}  // namespace holdfast::orders
