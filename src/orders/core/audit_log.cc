// Writes and reads the rows of the audit table.
#include "orders/core/audit_log.h"

#include <map>

#include <fmt/core.h>

#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {

Task<Status> AuditLog::Append(const std::string& id_or_hash, AuditRow row) {
  HF_CHECK(!row.by.empty(), "an audit row names its actor");
  row.at = env_.NowMillis();
  row.service = service_name_;
  Write write{.key = OperationKey(id_or_hash), .replace = true};
  write.key.table = Table::kAudit;
  write.key.row =
      fmt::format("{:019}/{:016x}", env_.Now().time_since_epoch().count(), env_.Random());
  write.set.Set("row", values::String(ToJson(row)));
  const StoreRequest request = std::move(write);
  RetryContext retry(store_);
  retry.SetLogContext(id_or_hash, "");
  const StoreResult result = co_await retry.Send(Cause::kAudit, request);
  co_return result.done() ? Status() : result.error();
}

void AuditLog::AppendInBackground(const std::string& id_or_hash, AuditRow row) {
  background_.Add(AppendIgnoringErrors(id_or_hash, std::move(row)));
}

Task<> AuditLog::AppendIgnoringErrors(const std::string& id_or_hash, AuditRow row) {
  // RetryContext logs a failure of this write, and has already logged the attempts in the row.
  [[maybe_unused]] const Status written = co_await Append(id_or_hash, std::move(row));
  co_return Done();
}

Task<Result<std::vector<AuditRow>>> AuditLog::Read(const std::string& id_or_hash) {
  PageQuery query{.table = Table::kAudit, .partition = OperationKey(id_or_hash).id, .limit = 50};
  std::map<std::string, std::string> texts;
  for (bool more = true; more; query.backward = true) {
    const Result<StoreResponse> page = co_await ReadPage(store_, Cause::kLookup, query);
    if (!page.ok()) {
      co_return page.error();
    }
    for (const Record& record : page->records) {
      texts[GetText(record, kRow)] = GetText(record, "row");
    }
    more = !query.backward && !page->next.empty();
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
