#include "orders/core/consistency.h"

#include "common/base/log.h"

namespace holdfast::orders {
namespace {

Task<Result<Books>> GoThrough(Shop& shop, bool mend) {
  Books books;
  Status status = co_await CrossCheck(shop, mend, books);
  if (status.ok()) {
    status = co_await Recount(shop, mend, books);
  }
  if (!status.ok()) {
    co_return status.error();
  }
  co_return books;
}

}  // namespace

Task<Result<Books>> CheckBooks(Shop& shop) {
  return GoThrough(shop, false);
}

Task<Result<Books>> RepairBooks(Shop& shop) {
  Result<Books> before = co_await GoThrough(shop, true);
  if (!before.ok() || before->mended == 0) {
    co_return before;
  }
  Result<Books> after = co_await GoThrough(shop, false);
  if (after.ok()) {
    after->mended = before->mended;
  }
  co_return after;
}

Task<> KeepCheckingStock(Shop& shop, Duration every) {
  for (;;) {
    co_await shop.world.Pause(every);
    if (!shop.Leads()) {
      shop.meter.drift.reset();  // the leader knows better
      continue;
    }
    Books books;
    const Status counted = co_await Recount(shop, false, books);
    if (counted.ok() && !books.balanced) {
      log::Error("stock and ledger differ drift={} key={} detail={}", books.drift,
                 Quoted(books.flaws.front().key), Quoted(books.flaws.front().detail));
    }
  }
}

Task<Status> ScanTable(Shop& shop, Table table, const Visit& visit) {
  Select select{.table = table, .limit = 250};
  do {
    Result<Answer> page = co_await ReadPage(shop, Cause::kBooks, select);
    if (!page.ok()) {
      co_return page.error();
    }
    for (const Record& record : page->records) {
      visit(record);
    }
    select.after = std::move(page->next);
  } while (!select.after.empty());
  co_return Status();
}

Task<Status> Mend(Shop& shop, const std::vector<Write>& writes, Books& books) {
  for (const Write& write : writes) {
    Errand errand(shop);
    const Question question = write;
    const Heard heard = co_await errand.Send(Cause::kBooks, question);
    if (!heard.done() && heard.conclusion != Conclusion::kGuardFailed) {
      co_return heard.error();
    }
    ++books.mended;
  }
  co_return Status();
}

}  // namespace holdfast::orders
