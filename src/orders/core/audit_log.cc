#include "orders/core/audit_log.h"

#include <fmt/core.h>

#include "orders/core/json.h"

namespace holdfast::orders {

Task<Status> WriteAudit(Shop& shop, const std::string& id_or_hash, AuditRow row) {
  row.at = shop.Now();
  row.service = shop.settings.name;
  Write write{.key = OperationKey(id_or_hash), .whole = true};
  write.key.table = Table::kAudit;
  write.key.row =
      fmt::format("{:019}/{:016x}", shop.world.Now().time_since_epoch().count(), shop.world.Draw());
  write.set.Set("row", values::String(ToJson(row)));
  const Question question = std::move(write);
  Errand errand(shop);
  errand.IsAbout(id_or_hash, "");
  const Heard heard = co_await errand.Send(Cause::kAudit, question);
  co_return heard.done() ? Status() : heard.error();
}

Task<Result<std::vector<AuditRow>>> ReadAudit(Shop& shop, const std::string& id_or_hash) {
  Select select{.table = Table::kAudit, .partition = OperationKey(id_or_hash).id, .limit = 50};
  std::map<std::string, std::string> texts;
  for (bool more = true; more; select.backward = true) {
    const Result<Answer> page = co_await ReadPage(shop, Cause::kLookup, select);
    if (!page.ok()) {
      co_return page.error();
    }
    for (const Record& record : page->records) {
      texts[TextOf(record, kRow)] = TextOf(record, "row");
    }
    more = !select.backward && !page->next.empty();
  }
  std::vector<AuditRow> rows;
  for (const auto& text : texts) {
    Result<AuditRow> row = FromJson<AuditRow>(text.second);
    rows.push_back(row.ok() ? std::move(*row)
                            : AuditRow{.why = "this row is damaged: " + row.error().message});
  }
  co_return rows;
}

}  // namespace holdfast::orders
