#include "programs/holdfast/journal_rows.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/id.h"
#include "common/base/time_text.h"
#include "programs/holdfast/answers.h"
#include "service/core/fields.h"
#include "service/core/released_names.h"

namespace holdfast::cli {
namespace {

// What a command shows of itself (service/core/fields.h); what has its default is left out.
class RowFields {
 public:
  explicit RowFields(Object& row) : row_(row) {}

  void operator()(const char* key, const char* text) { row_.push_back({key, text}); }
  void operator()(const char* key, const std::string& text) { row_.push_back({key, text}); }
  void operator()(const char* key, bool value) { row_.push_back({key, value}); }
  void operator()(const char* key, std::uint64_t value) { row_.push_back({key, value}); }
  void operator()(const char* key, std::uint32_t value) { row_.push_back({key, value}); }
  void operator()(const char* key, WallTime value) { row_.push_back({key, FormatRfc3339(value)}); }
  void operator()(const char* key, Duration value) {
    row_.push_back({std::string(key) + "_ms", ToMillis(value)});
  }
  template <typename T>
  void IfAny(const char* key, const T& value) {
    if (value != T{}) {
      (*this)(key, value);
    }
  }
  void Token(const char* key, core::Token token) { (*this)(key, std::to_string(token)); }
  void Id(const char* key, const std::string& id) {
    if (!id.empty()) {
      row_.push_back({std::string(key) + "_fp", Fingerprint(id)});
    }
  }
  void Id(const char* key, const Id128& id) {
    if (!IsZero(id)) {
      row_.push_back({std::string(key) + "_fp", Fingerprint(id)});
    }
  }
  void Drawn(const char* key, const Id128& id) { Id(key, id); }
  void Texts(const char* key, const std::vector<core::MetadataEntry>& entries) {
    Object object;
    for (const core::MetadataEntry& entry : entries) {
      object.push_back({entry.key, entry.value});
    }
    Add(key, std::move(object));
  }
  template <typename T>
  void Inner(const char* key, const T& value) {
    Object object;
    RowFields fields(object);
    Show(fields, value);
    Add(key, std::move(object));
  }

  template <typename T>
  void List(const char* key, const std::vector<T>& items) {
    std::vector<Object> rows;
    for (const T& item : items) {
      RowFields fields(rows.emplace_back());
      Show(fields, item);
    }
    if (!rows.empty()) {
      row_.push_back({key, std::move(rows)});
    }
  }

  void Word(const char* key, const char* word) { (*this)(key, std::string(word)); }

 private:
  void Add(const char* key, Object&& object) {
    if (!object.empty()) {
      row_.push_back({key, std::move(object)});
    }
  }

  Object& row_;
};

Object IdentityOf(const journal::DirectoryReport& report) {
  Object object;
  if (report.identity.has_value()) {
    object = {{"log_id", ToHex(report.identity->log_id)},
              {"created", FormatRfc3339(report.identity->created)},
              {"token_floor", Token(report.identity->token_floor)}};
  }
  if (report.identity_error.has_value()) {
    object.push_back({"error", report.identity_error->message});
  }
  return object;
}

}  // namespace

Object CommandRow(const core::Command& command) {
  const std::string* subject = core::SubjectOf(command);
  Object row = {{"verb", std::string(core::NameIn(core::kInspectNames, core::NameOf(command)))},
                {"resource", subject == nullptr ? std::string() : *subject}};
  RowFields fields(row);
  fields.IfAny("namespace", command.name_space);
  fields.IfAny("principal", command.principal);
  std::visit([&](const auto& body) { Show(fields, body); }, command.body);
  return row;
}

Object ReportOf(const journal::DirectoryReport& report) {
  std::vector<Object> segments;
  for (const journal::WalkedSegment& segment : report.log.segments) {
    segments.push_back({{"file", segment.name},
                        {"first_index", segment.header.first_index},
                        {"entries", segment.entries},
                        {"bytes", segment.file_bytes}});
  }
  std::vector<Object> snapshots;
  for (const journal::SnapshotReport& snapshot : report.snapshots) {
    snapshots.push_back({{"file", snapshot.file},
                         {"index", snapshot.index},
                         {"bytes", snapshot.payload_bytes},
                         {"error", snapshot.error.has_value() ? snapshot.error->message : ""}});
  }
  std::vector<Object> damage;
  for (const journal::Damage& item : report.log.damage) {
    damage.push_back({{"file", item.file}, {"offset", item.offset}, {"reason", item.reason}});
  }
  Object torn;
  if (report.log.torn.has_value()) {
    torn = {{"file", report.log.torn->file}, {"offset", report.log.torn->offset}};
  }
  return {{"sound", report.Sound()},
          {"entries", report.entries},
          {"first_index", report.first_index},
          {"last_index", report.last_index},
          {"gap", report.gap},
          {"identity", IdentityOf(report)},
          {"torn_tail", std::move(torn)},
          {"damage", std::move(damage)},
          {"segments", std::move(segments)},
          {"snapshots", std::move(snapshots)}};
}

Object SummaryOf(const journal::BackupSummary& summary) {
  return {{"log_id", ToHex(summary.log_id)},
          {"snapshot_index", summary.snapshot.index},
          {"entries", summary.entries},
          {"last_index", summary.last_index},
          {"token_floor", Token(summary.token_floor)}};
}

}  // namespace holdfast::cli
