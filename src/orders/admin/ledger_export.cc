// Pages through the ledger, and turns each entry into rows whose numbers can be summed.
#include "orders/admin/ledger_export.h"

#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "common/csv/writer.h"
#include "common/fetch/fetch.h"
#include "orders/core/json.h"
#include "orders/core/model.h"
#include "orders/core/new_item.h"
#include "orders/core/order_rules.h"

namespace holdfast::orders {
namespace {

// The parts of an order and of a ledger entry that are exported. The kind is text, so that the
// entries of a newer service can be exported too.
struct ExportedOrder {
  std::string id;
  std::string state;
  std::string customer;
  std::string currency;
  std::vector<Line> lines;
  std::string reference;
  Verbatim metadata;
  static void Fields(auto& self, auto& io) {
    io("id", self.id).Maybe("customer", self.customer)("currency", self.currency);
    io("lines", self.lines).Maybe("reference", self.reference).Maybe("metadata", self.metadata);
    io.Maybe("state", self.state);
  }
};

struct ExportedEntry {
  std::string operation;
  std::string kind;
  std::string at;
  std::string principal;
  std::string note;
  std::string reference;
  Verbatim metadata;
  std::int64_t epoch = 0;
  std::optional<ExportedOrder> order;
  std::vector<Posting> postings;
  std::vector<StockChange> changes;
  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at)("principal", self.principal);
    io.Maybe("note", self.note).Maybe("reference", self.reference).Maybe("metadata", self.metadata);
    io.Maybe("epoch", self.epoch).Maybe("order", self.order);
    io("postings", self.postings)("changes", self.changes);
  }
};

struct ExportedPage {
  std::vector<ExportedEntry> entries;
  std::vector<std::string> damaged;
  std::string next;
  static void Fields(auto& self, auto& io) {
    io("entries", self.entries).Maybe("damaged", self.damaged).Maybe("next_page", self.next);
  }
};

// What distinguishes the rows of one entry. A row has a stock change, a posting, or neither.
struct RowDetail {
  std::string_view item = {};
  const Counts* change = nullptr;
  const Posting* posting = nullptr;
};

void WriteHeader(csv::Writer& out) {
  for (const char* name : {"date", "time", "kind", "type", "item"}) {
    out.Text(name);
  }
  for (const auto& [name, member] : Counts::Members()) {
    out.Text(name);
  }
  for (const char* name :
       {"unit_price", "account", "amount", "currency", "customer", "order_reference", "reference",
        "note", "order_metadata", "metadata", "principal", "order", "operation", "epoch",
        "closed_reason", "decimals"}) {
    out.Text(name);
  }
  out.EndRow();
}

void WriteExportRow(const ExportedEntry& entry, const RowDetail& row, csv::Writer& out) {
  static const ExportedOrder kNoOrder;
  const ExportedOrder& order = entry.order.has_value() ? *entry.order : kNoOrder;
  out.Text(entry.at.substr(0, entry.at.find('T'))).Text(entry.at).Text(entry.kind);
  out.Text(row.change != nullptr ? "stock" : row.posting != nullptr ? "posting" : "none");
  out.Text(row.item);
  for (const auto& [name, member] : Counts::Members()) {
    row.change != nullptr ? out.Number(row.change->*member) : out.Text("");
  }
  // An entry does not say how its units divide among lines that have one item at several prices.
  std::set<std::int64_t> prices;
  for (const Line& line : order.lines) {
    if (line.item == row.item) {
      prices.insert(line.unit_price);
    }
  }
  prices.size() == 1 ? out.Number(*prices.begin()) : out.Text("");
  row.posting != nullptr ? out.Text(row.posting->account).Number(row.posting->amount)
                         : out.Text("").Text("");
  out.Text(order.currency).Text(order.customer).Text(order.reference).Text(entry.reference);
  out.Text(entry.note).Text(order.metadata.text).Text(entry.metadata.text).Text(entry.principal);
  out.Text(order.id).Text(entry.operation).Number(entry.epoch);
  const std::optional<OrderState> state = Named<OrderState>(order.state);
  const std::optional<Kind> kind = Named<Kind>(entry.kind);
  out.Text(state.has_value() && kind.has_value() ? GetClosedReason(*state, *kind) : "");
  const std::optional<std::int64_t> decimals = GetCurrencyDecimals(order.currency);
  (decimals.has_value() ? out.Number(*decimals) : out.Text("")).EndRow();
}

void WriteEntryRows(const ExportedEntry& entry, const std::string& only_item, csv::Writer& out) {
  std::map<std::string_view, Counts> by_item;
  for (const StockChange& change : entry.changes) {
    if (only_item.empty() || change.item == only_item) {
      by_item[change.item].Add(change.by);
    }
  }
  for (const auto& [item, change] : by_item) {
    WriteExportRow(entry, {.item = item, .change = &change}, out);
  }
  // Postings are about a whole order. Beside one item, their sum would be taken for its sales.
  const bool with_postings = only_item.empty() && !entry.postings.empty();
  for (std::size_t i = 0; with_postings && i < entry.postings.size(); ++i) {
    WriteExportRow(entry, {.posting = &entry.postings[i]}, out);
  }
  if (by_item.empty() && !with_postings) {
    WriteExportRow(entry, {}, out);
  }
}

Task<Result<ExportedPage>> ReadLedgerPage(RetryingSender& sender, const ExportOptions& options,
                                          bool sorted, const std::string& page) {
  AdminRequest request{.target =
                           sorted ? "/v1/ledger?limit=500&sort=oldest" : "/v1/ledger?limit=500"};
  for (const auto& [name, value] :
       {std::pair("&since=", &options.since), std::pair("&until=", &options.until),
        std::pair("&item=", &options.item), std::pair("&page=", &page)}) {
    request.target += value->empty() ? "" : name + fetch::PercentEncode(*value);
  }
  const AdminResponse response = co_await sender.Send(std::move(request));
  co_return response.body.ok() ? FromJson<ExportedPage>(*response.body) : response.body.error();
}

}  // namespace

Task<Result<ExportSummary>> ExportLedger(RetryingSender& sender, ExportOptions options,
                                         ExportSink write) {
  ExportSummary summary;
  std::string next;
  Result<ExportedPage> page = co_await ReadLedgerPage(sender, options, true, next);
  // An export does not upgrade a store. One of format 1 has no list by time, but can be scanned.
  if (!page.ok() && page.error().code == ErrorCode::kInvalidArgument && options.since.empty() &&
      options.until.empty()) {
    summary.sorted = false;
    page = co_await ReadLedgerPage(sender, options, false, next);
  }
  csv::Writer out(options.separator);
  WriteHeader(out);
  std::string start(options.byte_order_mark ? csv::kByteOrderMark : "");
  while (page.ok()) {
    for (const ExportedEntry& entry : page->entries) {
      WriteEntryRows(entry, options.item, out);
    }
    summary.entries += page->entries.size();
    if (summary.damaged == 0 && !page->damaged.empty()) {
      summary.first_damaged = page->damaged.front();
    }
    summary.damaged += page->damaged.size();
    if (const Status written = write(std::exchange(start, {}) + out.Take()); !written.ok()) {
      co_return written.error();
    }
    next = page->next;
    if (next.empty()) {
      co_return summary;
    }
    page = co_await ReadLedgerPage(sender, options, summary.sorted, next);
  }
  co_return page.error();
}

}  // namespace holdfast::orders
