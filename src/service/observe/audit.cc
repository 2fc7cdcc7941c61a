#include "service/observe/audit.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include <pthread.h>

#include "common/base/errors.h"
#include "common/base/escape.h"
#include "common/base/log.h"
#include "common/base/periodic.h"
#include "common/base/priority.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "common/json/writer.h"
#include "service/core/event.h"
#include "service/core/fields.h"
#include "service/core/released_names.h"

namespace holdfast::observe {
namespace {

// Most lines are shorter than this.
constexpr std::size_t kLineBytes = 320;

// The writer waits for the disk while more than this many queues of records are not synced.
constexpr std::uint64_t kQueuesUnsyncedMax = 2;
// A crash loses at most those, the records that the writer has taken, and the queue itself.
constexpr std::uint64_t kQueuesLostMax = kQueuesUnsyncedMax + 2;

void WriteIfAny(json::JsonWriter& out, std::string_view key, std::string_view text) {
  if (!text.empty()) {
    out.EscapedName(key);
    out.String(text);
  }
}

void WriteIfSet(json::JsonWriter& out, const char* key, std::optional<std::uint32_t> number) {
  if (number.has_value()) {
    out.Name(key);
    out.Unsigned(*number);
  }
}

json::JsonWriter BeginLine(WallTime at, const char* kind) {
  // All records of a batch have the same time, and formatting it costs as much as the rest of a
  // line.
  thread_local std::pair<WallTime, std::string> last_time;
  if (last_time.second.empty() || last_time.first != at) {
    last_time = {at, FormatRfc3339(at)};
  }
  json::JsonWriter out(json::ShortEscapes::kNone);
  out.Reserve(kLineBytes);
  out.BeginObject();
  WriteIfAny(out, "time", last_time.second);
  WriteIfAny(out, "kind", kind);
  return out;
}

std::string EndLine(json::JsonWriter& out) {
  out.EndObject();
  return EscapeDocument(out.Take() + "\n");
}

std::string GapLine(WallTime at, std::uint64_t dropped, std::string_view cause = {}) {
  json::JsonWriter out = BeginLine(at, "gap");
  WriteIfAny(out, "cause", cause);
  out.Name("dropped");
  out.Unsigned(dropped);
  return EndLine(out);
}

const char* KindName(AuditRecord::Kind kind) {
  switch (kind) {
    case AuditRecord::Kind::kCommand:
      return "command";
    case AuditRecord::Kind::kEvent:
      return "event";
    case AuditRecord::Kind::kReason:
      return "reason";
    case AuditRecord::Kind::kDenied:
      break;
  }
  return "denied";
}

// Takes what the log keeps from what a command or an outcome shows of itself
// (service/core/fields.h).
class AuditFields {
 public:
  explicit AuditFields(AuditRecord& record) : record_(record) {}

  void Word(const char* /*key*/, const char* word) { record_.outcome = word; }
  void IfAny(const char* key, const std::string& text) {
    if (std::string_view(key) == "owner") {
      record_.owner = text;
    } else if (std::string_view(key) == "reason" && !outcome_) {
      record_.reason = text;
    } else if (std::string_view(key) == "change") {
      record_.change = text;
    }
  }
  void IfAny(const char* /*key*/, core::Cause cause) {
    record_.cause = cause == core::Cause::kNone ? "" : core::CauseName(cause);
  }
  void Token(const char* /*key*/, core::Token token) { record_.token = token; }
  void Id(std::string_view key, const Id128& id) {
    (key == "session" ? record_.session : record_.lease) = id;
  }
  void Id(const char* /*key*/, const std::string& request_id) { record_.request_id = request_id; }

  // Anything else is not about who had what.
  template <typename T>
  void operator()(const char* /*key*/, const T& /*value*/) {}
  template <typename T>
  void IfAny(const char* /*key*/, const T& /*value*/) {}
  template <typename T>
  void Drawn(const char* /*key*/, const T& /*value*/) {}
  template <typename T>
  void Texts(const char* /*key*/, const T& /*value*/) {}
  template <typename T>
  void Inner(const char* /*key*/, const T& /*value*/) {}
  template <typename T>
  void List(const char* /*key*/, const T& /*value*/) {}

  void TakeOutcome() { outcome_ = true; }

 private:
  AuditRecord& record_;
  bool outcome_ = false;
};

std::string InCapitals(std::string_view name) {
  std::string capitals(name);
  for (char& c : capitals) {
    c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  }
  return capitals;
}

AuditRecord RecordOf(const core::Command& command, const core::Outcome& outcome) {
  AuditRecord record;
  record.principal = command.principal;
  const std::string* scope = core::ScopeOf(command);
  record.name_space = scope == nullptr ? std::string() : *scope;
  const std::string* subject = core::SubjectOf(command);
  record.resource = subject == nullptr ? std::string() : *subject;
  record.verb = InCapitals(core::NameOf(command));
  AuditFields fields(record);
  std::visit([&](const auto& body) { Show(fields, body); }, command.body);
  fields.TakeOutcome();
  std::visit([&](const auto& any) { Show(fields, any); }, outcome);
  record.outcome = core::NameIn(core::kAuditNames, record.outcome);
  if (const auto* acquire = std::get_if<core::Acquire>(&command.body)) {
    record.share = acquire->share;
  } else if (const auto* change = std::get_if<core::ChangeIdentity>(&command.body)) {
    record.resource = change->name;
  }
  return record;
}

void AddSharedEvent(const core::SharedEvent& event, AuditRecord& record) {
  record.share = event.share;
  record.slot = event.slot;
  record.shared_holders = event.holders;
}

// The grants and releases of shared holds in one batch. The log has their commands instead of these
// events, but only the events know the slot and the number of holders.
class SharedChanges {
 public:
  explicit SharedChanges(const std::vector<core::Event>& events) {
    for (const core::Event& event : events) {
      if (event.shared.has_value() &&
          (event.cause == core::Cause::kAcquired || event.cause == core::Cause::kReleased)) {
        by_lease_.emplace(std::pair(event.capability, event.cause), &*event.shared);
      }
    }
  }

  void Complete(const core::Command& command, AuditRecord& record) {
    const bool is_release = std::holds_alternative<core::Release>(command.body);
    if (!is_release && !record.share.has_value()) {
      return;
    }
    // It is taken out, because a retry in the same batch has changed nothing.
    if (const auto change = by_lease_.extract(
            {record.lease, is_release ? core::Cause::kReleased : core::Cause::kAcquired})) {
      AddSharedEvent(*change.mapped(), record);
    }
  }

 private:
  std::map<std::pair<Id128, core::Cause>, const core::SharedEvent*> by_lease_;
};

// Takes are too many to be logged, except for refunds and resets, which create tokens. Their keys
// often identify people and are left out.
void AddRefunds(const core::Command& command, const core::Outcome& outcome,
                std::vector<AuditRecord>& records) {
  const std::vector<core::TakeLine>& lines = std::get<core::TakeTokens>(command.body).lines;
  const auto* taken = std::get_if<core::TokensTaken>(&outcome);
  for (std::size_t i = 0; taken != nullptr && i < lines.size(); ++i) {
    if (lines[i].action == core::TakeAction::kRefund ||
        lines[i].action == core::TakeAction::kReset) {
      const core::TakeResult& result = taken->results[i];
      AuditRecord& record = records.emplace_back();
      record.principal = command.principal;
      record.name_space = command.name_space;
      record.resource = lines[i].pool;
      record.verb = InCapitals(core::TakeActionName(lines[i].action));
      record.outcome = result.admitted || result.verdict != core::TakeVerdict::kOk
                           ? core::TakeVerdictName(result.verdict)
                           : "REFUSED";
    }
  }
}

// Whether the event has no command of its own that tells the same.
bool HasNoCommand(const core::Event& event) {
  switch (event.kind) {
    case core::EventKind::kGranted:
      return event.cause == core::Cause::kHandedOver || event.of_key;
    case core::EventKind::kEnded:
      return event.cause != core::Cause::kReleased || event.of_key;
    case core::EventKind::kWaiterLeft:
      return event.cause != core::Cause::kCancelled;
    case core::EventKind::kSessionEnded:
      return event.cause != core::Cause::kSessionClosed;
    case core::EventKind::kRevoking:
    case core::EventKind::kWaiting:
    case core::EventKind::kProclaimed:
    case core::EventKind::kConfirmed:
    case core::EventKind::kSessionOpened:
      break;
  }
  return event.kind == core::DomainMessages::kBegun || event.kind == core::DomainMessages::kEnded;
}

AuditRecord RecordOf(const core::Event& event) {
  AuditRecord record;
  record.kind = AuditRecord::Kind::kEvent;
  record.token = event.token;
  record.principal = event.principal;
  record.name_space = event.name_space;
  record.resource = event.resource;
  record.verb = core::EventKindName(event.kind);
  record.cause = event.cause == core::Cause::kNone ? "" : core::CauseName(event.cause);
  record.owner = event.owner;
  record.reason = event.reason;
  (event.kind == core::EventKind::kSessionEnded ? record.session : record.lease) = event.capability;
  if (event.shared.has_value()) {
    AddSharedEvent(*event.shared, record);
  }
  return record;
}

// A failure that lasts is logged once.
void LogFailure(const Status& status, bool& has_failed) {
  if (!std::exchange(has_failed, !status.ok()) && !status.ok()) {
    log::Error("{}", status.error().message);
  }
}

}  // namespace

std::string AuditLine(const AuditRecord& record) {
  json::JsonWriter out = BeginLine(record.at, KindName(record.kind));
  if (record.index != 0) {
    out.Name("index");
    out.Unsigned(record.index);
  }
  WriteIfAny(out, "principal", record.principal);
  WriteIfAny(out, "namespace", record.name_space);
  WriteIfAny(out, "resource", record.resource);
  WriteIfAny(out, "verb", record.verb);
  WriteIfAny(out, "outcome", record.outcome);
  WriteIfAny(out, "cause", record.cause);
  if (record.token != 0) {
    WriteIfAny(out, "token", std::to_string(record.token));
  }
  if (record.share.has_value()) {
    WriteIfAny(out, "mode", "SHARED");
    WriteIfSet(out, "limit",
               record.share->limit == 0 ? std::nullopt : std::optional(record.share->limit));
    WriteIfSet(out, "permits", record.share->permits);
    WriteIfSet(out, "slot", record.slot);
    WriteIfSet(out, "holders", record.shared_holders);
  }
  WriteIfAny(out, "owner", record.owner);
  WriteIfAny(out, "change", record.change);
  WriteIfAny(out, "reason", record.reason);
  if (!IsZero(record.lease)) {
    WriteIfAny(out, "lease_fp", Fingerprint(record.lease));
  }
  if (!IsZero(record.session)) {
    WriteIfAny(out, "session_fp", Fingerprint(record.session));
  }
  if (!record.request_id.empty()) {
    WriteIfAny(out, "request_fp", Fingerprint(record.request_id));
  }
  return EndLine(out);
}

Result<std::unique_ptr<AuditLog>> AuditLog::Open(Clock& clock, const AuditOptions& options) {
  AuditFile file(options.path, options.rotation);
  HF_RETURN_IF_ERROR(file.Open());
  Result<AuditMarker> marker = AuditMarker::Take(options.path, options.spare_folder);
  if (!marker.ok()) {
    // A full disk must not keep the service down.
    log::Error("the audit log will not show an unclean stop: {}", marker.error().message);
  }
  return std::unique_ptr<AuditLog>(new AuditLog(clock, options, std::move(file),
                                                marker.ok() ? std::move(*marker) : AuditMarker()));
}

AuditLog::AuditLog(Clock& clock, AuditOptions options, AuditFile file, AuditMarker marker)
    : clock_(clock),
      options_(std::move(options)),
      file_(std::move(file)),
      marker_(std::move(marker)),
      follows_crash_(marker_.was_left()),
      unwritten_(file_.is_torn() ? 1 : 0),
      syncer_(options_.sync, kQueuesUnsyncedMax * options_.queue_max) {
  if (follows_crash_) {
    unwritten_ = kQueuesLostMax * options_.queue_max;
  }
  if (options_.rotation.file_bytes > 0) {
    AuditRetention& retention = retention_.emplace(clock_, options_.path, options_.rotation);
    tidier_ =
        RunPeriodically(Seconds(1), [&retention, has_failed = false](const auto& stop) mutable {
          LowerThreadPriority();  // Compressing a file keeps a core busy for a while.
          LogFailure(retention.Tidy(stop), has_failed);
        });
  }
  writer_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "audit");
    WriteLoop();
  });
}

AuditLog::~AuditLog() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stop_ = true;
  }
  work_.notify_one();
  writer_.join();
  syncer_.Flush();
  CountFailedSyncs();
  // If a loss could not be reported, the marker stays so that the next start does it.
  if (unwritten_ == 0) {
    marker_.Remove();
  }
}

void AuditLog::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  std::vector<AuditRecord> records;
  records.reserve(batch.commands.size());
  SharedChanges shared(applied.events);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    if (std::holds_alternative<core::TakeTokens>(command.body)) {
      AddRefunds(command, applied.outcomes[i], records);
      continue;
    }
    const auto* lease = std::get_if<core::LeaseChanged>(&applied.outcomes[i]);
    // What else a change of keys does, its events tell.
    const bool only_extends = (core::IsRenewalLane(core::FactsOf(command).lane) &&
                               core::Succeeded(applied.outcomes[i])) ||
                              std::holds_alternative<core::KeysChanged>(applied.outcomes[i]) ||
                              (lease != nullptr && lease->result == core::LeaseResult::kRenewed);
    // That a connection is gone was asked by nobody.
    if (!std::holds_alternative<core::Detach>(command.body) &&
        (!only_extends || options_.renewals)) {
      shared.Complete(command, records.emplace_back(RecordOf(command, applied.outcomes[i])));
    }
  }
  for (const core::Event& event : applied.events) {
    if (HasNoCommand(event)) {
      records.push_back(RecordOf(event));
    }
  }
  for (AuditRecord& record : records) {
    record.at = batch.wall;
    record.index = batch.index;
  }
  Append(std::move(records));
}

void AuditLog::Denied(std::string_view principal, const char* verb, std::string_view name_space,
                      const Error& error) {
  AuditRecord record;
  record.kind = AuditRecord::Kind::kDenied;
  record.at = clock_.Wall();
  record.principal = principal;
  record.name_space = name_space;
  record.verb = verb;
  record.outcome = ErrorCodeName(error.code);
  record.reason = error.message;
  std::vector<AuditRecord> records;
  records.push_back(std::move(record));
  Append(std::move(records));
}

void AuditLog::AddReason(const AdminReason& reason) {
  std::vector<AuditRecord> records(1);
  AuditRecord& record = records.front();
  record.kind = AuditRecord::Kind::kReason;
  record.at = clock_.Wall();
  record.principal = reason.principal;
  record.name_space = reason.name_space;
  record.resource = reason.resource;
  record.verb = reason.verb;
  record.reason = reason.reason;
  Append(std::move(records));
}

void AuditLog::Append(std::vector<AuditRecord>&& records) {
  if (records.empty()) {
    return;
  }
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    // The commands of a batch come first, so a break is logged even if not all of its events fit.
    const std::size_t kept = std::min(records.size(), options_.queue_max - queue_.size());
    dropped_ += records.size() - kept;
    records.resize(kept);
    if (queue_.empty()) {
      queue_.swap(records);
    } else {
      queue_.insert(queue_.end(), std::make_move_iterator(records.begin()),
                    std::make_move_iterator(records.end()));
    }
  }
  work_.notify_one();
}

void AuditLog::Reopen() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    reopen_ = true;
  }
  work_.notify_one();
}

void AuditLog::WriteLoop() {
  std::vector<AuditRecord> records;
  bool stop = false;
  bool has_failed = false;
  // The first round does not wait, because it may have to report an unclean stop.
  for (Duration timeout{}; !stop; timeout = Seconds(1)) {
    bool reopen = false;
    std::uint64_t dropped = 0;
    {
      std::unique_lock<std::mutex> lock(mutex_);
      work_.wait_for(lock, timeout,
                     [this] { return !queue_.empty() || dropped_ > 0 || reopen_ || stop_; });
      records.swap(queue_);
      dropped = std::exchange(dropped_, 0);
      reopen = std::exchange(reopen_, false);
      stop = stop_;
    }
    LogFailure(file_.RotateIfDue(clock_.Wall()), has_failed);
    CountFailedSyncs();
    WriteRecords(records, dropped, stop);
    records.clear();
    if (const Status opened = reopen ? file_.Open() : Status(); !opened.ok()) {
      log::Error("{}; the old file stays in use", opened.error().message);
    } else if (reopen) {
      log::Info("audit log reopened path={}", options_.path);
    }
    syncer_.Add(file_.TakeUnsynced(), {});  // A rotation without new lines must be durable too.
  }
}

void AuditLog::WriteRecords(const std::vector<AuditRecord>& records, std::uint64_t dropped,
                            bool is_last) {
  const WallTime now = clock_.Wall();
  std::string text = unwritten_ > 0 ? PendingGapLine(now) : "";
  text.reserve(records.size() * kLineBytes);
  for (const AuditRecord& record : records) {
    text += AuditLine(record);
  }
  // What was dropped came after what was queued.
  text += dropped > 0 ? GapLine(now, dropped) : "";
  dropped_total_ += dropped;
  if (text.empty()) {
    return;
  }
  const Status written = CheckRoom(text.size())
                             ? file_.Append(text, now)
                             : DiskFullError("the rest of the disk is reserved for the data");
  const bool was_failing = std::exchange(is_failing_, !written.ok());
  if (written.ok()) {
    OnWritten({.written = records.size(), .in_gaps = dropped});
    return;
  }
  unwritten_ += records.size() + dropped;
  dropped_total_ += records.size();
  if (!was_failing) {
    log::Error("audit log cannot be written path={} error={}", options_.path,
               written.error().message);
  }
  // The first gap line marks where the loss begins, in case the process is killed before it ends.
  if (!has_room_ && (!was_failing || is_last) && file_.Append(PendingGapLine(now), now).ok()) {
    OnWritten({});
  }
}

std::string AuditLog::PendingGapLine(WallTime now) const {
  return GapLine(now, unwritten_, follows_crash_ ? "UNCLEAN_STOP" : "");
}

void AuditLog::OnWritten(AuditCounts counts) {
  counts.in_gaps += std::exchange(unwritten_, 0);
  follows_crash_ = false;
  syncer_.Add(file_.TakeUnsynced(), counts);
}

void AuditLog::CountFailedSyncs() {
  const AuditCounts lost = syncer_.TakeLost();
  unwritten_ += lost.written + lost.in_gaps;
  dropped_total_ += lost.written;
}

bool AuditLog::CheckRoom(std::size_t bytes) {
  bytes_since_room_check_ += bytes;
  // An outdated "no" would drop records that fit, so only a "yes" is remembered.
  if (!has_room_ || bytes_since_room_check_ >> 20U > 0 || clock_.Now() >= next_room_check_) {
    has_room_ = options_.has_room();
    next_room_check_ = clock_.Now() + Seconds(1);
    bytes_since_room_check_ = 0;
  }
  return has_room_;
}

}  // namespace holdfast::observe
