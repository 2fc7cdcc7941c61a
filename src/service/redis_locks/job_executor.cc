#include "service/redis_locks/job_executor.h"

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/planted.h"

namespace holdfast::redis_locks {
namespace {

constexpr int kQuestionsMax = 400;

Value ErrorOf(const core::Refused& refused) {
  const std::string why =
      refused.code == core::RefusalCode::kFencingRequired
          ? "the namespace is strict, and its protection is not fenced"
      : refused.code == core::RefusalCode::kGrantsBlocked
          ? fmt::format(
                "after a recovery or a change of regions nothing is granted for another {} ms",
                ToMillis(refused.retry_after.value_or(Duration{})))
          : "the limit is " + refused.limit;
  return Value::Error(fmt::format("ERR {}: {}", core::RefusalName(refused.code), why));
}

const char* PrefixOfFailure(ErrorCode code) {
  return code == ErrorCode::kUnavailable || code == ErrorCode::kUnknownOutcome ? "LOADING"
         : code == ErrorCode::kOverloaded                                      ? "TRYAGAIN"
         : code == ErrorCode::kUnauthenticated                                 ? "NOAUTH"
         : code == ErrorCode::kPermissionDenied                                ? "NOPERM"
         : code == ErrorCode::kNotFound                                        ? "NOTFOUND"
                                                                               : "ERR";
}

}  // namespace

Line::Line(const Command& command, Words words)
    : command_(&command), words_(words.begin(), words.end()) {
  std::size_t size = 0;
  for (const std::string_view word : words) {
    size += word.size();
  }
  bytes_.resize(size);
  char* place = bytes_.data();
  for (std::string_view& word : words_) {
    word = {place, word.copy(place, word.size())};
    place += word.size();
  }
}

void Line::Foresee(Draft& draft) const {
  for (const std::string_view key : command_->keys == Command::Keys::kPairs ? Words() : keys()) {
    draft.Find(key);
  }
}

Exchange::Exchange(Desk& desk, Job job)
    : desk_(desk),
      job_(std::move(job)),
      draft_(std::move(job_.asker)),
      scripts_(desk.scripts, !desk.alone),
      glances_(!desk.alone) {}

Exchange::Next Exchange::Begin() {
  return job_.uses_scripts ? Ask(Asks::kScriptRight) : Start();
}

Exchange::Next Exchange::Start() {
  if (job_.is == Job::Is::kQueuedScript) {
    return Answer({Value::Is::kStatus, 0, "QUEUED"});
  }
  for (const Line& line : job_.lines) {
    line.Foresee(draft_);
  }
  return draft_.incomplete() ? Ask(Asks::kKeys) : Evaluate();
}

Value Exchange::RunJob() {
  draft_.BeginRun();
  Scope scope{draft_, scripts_};
  if (job_.is == Job::Is::kCommand) {
    return job_.lines.front().Run(scope);
  }
  bool unchanged = true;
  for (auto& [name, stamp] : job_.watched) {
    const Draft::Key key = draft_.Find(name);
    if (job_.is == Job::Is::kWatch) {
      stamp = draft_.StampOf(key);
    }
    unchanged = stamp == draft_.StampOf(key) && unchanged;
    if (draft_.Exists(key)) {
      draft_.ValueOf(key);  // the client has compared it, between WATCH and MULTI
    }
  }
  if (job_.is == Job::Is::kWatch || !unchanged) {
    return unchanged ? Value::Ok() : Value{Value::Is::kNullArray};
  }
  Value all = Value::Array();
  for (const Line& line : job_.lines) {
    all.items.push_back(line.Run(scope));
  }
  // StackExchange.Redis takes a transaction that ran for an extension, whatever its parts answer.
  return draft_.wants_another_run() && !job_.watched.empty() ? Value{Value::Is::kNullArray} : all;
}

Exchange::Next Exchange::Evaluate() {
  answer_ = RunJob();
  if (draft_.wants_another_run() && job_.watched.empty()) {
    answer_ = RunJob();
  }
  if (answer_.is == Value::Is::kNullArray) {
    draft_.UndoAllBut(0);
  }
  if (draft_.overfull()) {
    return Answer(Value::Error(kTooManyKeys));
  }
  if (draft_.incomplete()) {
    return Ask(Asks::kKeys);
  }
  if (!scripts_.to_find().empty() || scripts_.to_keep()) {
    return Ask(scripts_.to_find().empty() ? Asks::kKeepScript : Asks::kFindScript);
  }
  if (draft_.changes() > 0) {
    desk_.undecided.erase(std::exchange(sequence_, ++desk_.last_sequence));
    desk_.undecided.insert(desk_.undecided.end(), sequence_);
    return Ask(Asks::kChange);
  }
  // A deposed leader may refuse a lock that is free by now. It must not say "you still hold it".
  if (glances_ && draft_.testifies() && !draft_.Resources().empty() &&
      !Planted(Bug::kGlanceTestifies)) {
    glances_ = false;
    return Ask(Asks::kKeys);
  }
  return Next::kAnswer;
}

Exchange::Next Exchange::Ask(Asks what) {
  asks_ = what;
  // Each script is looked up and stored at most once, so these questions cannot repeat.
  const bool about_script = what == Asks::kFindScript || what == Asks::kKeepScript;
  return about_script || ++questions_ <= kQuestionsMax
             ? Next::kAsk
             : Answer(Value::Error("TRYAGAIN the keys keep changing; nothing was done"));
}

Exchange::Next Exchange::Answer(Value value) {
  answer_ = std::move(value);
  return Next::kAnswer;
}

engine::Request Exchange::Question() const {
  const Asker& asker = draft_.asker();
  const std::string name_space =
      job_.database == 0 ? "default" : "redis-" + std::to_string(job_.database);
  switch (asks_) {
    case Asks::kScriptRight:
      return core::Query(core::FindScript{});
    case Asks::kKeys:
      return core::Query(core::ReadKeys{name_space, draft_.Resources(), glances_});
    case Asks::kChange:
      return core::Command{
          asker.principal, name_space,
          core::ChangeKeys{
              draft_.Steps(), asker.owner, {desk_.id, sequence_, *desk_.undecided.begin()}}};
    case Asks::kFindScript:
      return core::Query(core::FindScript{*scripts_.to_find().begin()});
    case Asks::kKeepScript:
      return core::Command{asker.principal, "", *scripts_.to_keep()};
    case Asks::kLevel:
      return core::Command{asker.principal, "",
                           core::SetFeatureLevel{core::KeyMessages::kFirstLevel}};
    case Asks::kNamespace:
      break;
  }
  core::ChangeNamespace create;
  create.verb = core::NamespaceVerb::kCreate;
  create.name = name_space;
  return core::Command{asker.principal, "", create};
}

Exchange::Next Exchange::OnReply(engine::Reply& reply, BootTime now) {
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    return OnError(*error, now);
  }
  if (const auto* outcome = std::get_if<core::Outcome>(&reply.answer)) {
    return OnOutcome(*outcome);
  }
  if (checks_script_right()) {
    return OnScriptsAllowed();
  }
  auto& view = std::get<core::View>(reply.answer);
  if (const auto* script = std::get_if<core::ScriptView>(&view)) {
    scripts_.Found(*script);
    if (!scripts_.to_find().empty()) {
      return Ask(Asks::kFindScript);
    }
  } else if (auto* keys = std::get_if<core::KeysView>(&view)) {
    draft_.Learn(std::move(keys->keys));
  } else {
    draft_.Learn({});  // nobody has used the database yet
  }
  return Evaluate();
}

Exchange::Next Exchange::OnOutcome(const core::Outcome& outcome) {
  may_be_done_ = false;
  if (const auto* changed = std::get_if<core::KeysChanged>(&outcome)) {
    return changed->done ? Next::kAnswer : Ask(Asks::kKeys);
  }
  if (const auto* refused = std::get_if<core::Refused>(&outcome)) {
    return Answer(ErrorOf(*refused));
  }
  if (const auto* made = std::get_if<core::NamespaceChanged>(&outcome);
      made != nullptr && made->result == core::NamespaceResult::kLimit) {
    return Answer(Value::Error("ERR the database needs a namespace, and there are too many"));
  }
  if (asks_ == Asks::kKeepScript) {
    scripts_.Kept();
  } else if (asks_ == Asks::kNamespace) {
    tried_namespace_ = true;
  } else if (asks_ == Asks::kLevel) {
    tried_level_ = true;
    log::Warning(
        "a Redis client locks: the feature level is 3 now, and older programs refuse the data");
  }
  return Evaluate();
}

Exchange::Next Exchange::OnError(const Error& error, BootTime now) {
  const bool unknown = error.code == ErrorCode::kUnknownOutcome;
  may_be_done_ = may_be_done_ || (unknown && asks_ == Asks::kChange);
  if (unknown || error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kOverloaded) {
    troubled_since_ = troubled_since_.value_or(now - job_.waited);
    // Through an agent the namespace may be created only on the link that found it missing.
    asks_ = asks_ == Asks::kNamespace ? Asks::kChange : asks_;
    return now - *troubled_since_ < kPatience ? Next::kPauseAndAsk : Fail(error);
  }
  if (asks_ == Asks::kChange && error.code == ErrorCode::kNotFound && !tried_namespace_) {
    return Ask(Asks::kNamespace);
  }
  if (asks_ == Asks::kChange && error.code == ErrorCode::kUnsupported && desk_.alone &&
      !tried_level_) {
    return Ask(Asks::kLevel);
  }
  return Fail(error);
}

Exchange::Next Exchange::Fail(const Error& error) {
  // Libraries send again by themselves after LOADING, so it is said only if nothing was done.
  if (may_be_done_) {
    return Answer(
        Value::Error("UNKNOWNOUTCOME the leader was lost: this may have been done or not"));
  }
  if (error.code == ErrorCode::kUnsupported) {
    if (!std::exchange(desk_.told_of_level, true)) {  // some libraries take an error for "not free"
      log::Warning("a Redis client is refused until `holdfast feature-level 3`");
    }
    return Answer(
        Value::Error("ERR Redis locks need feature level 3; when all nodes run this release, type "
                     "`holdfast feature-level 3`"));
  }
  return Answer(Value::Error(fmt::format("{} {}{}{}", PrefixOfFailure(error.code), error.message,
                                         error.limit.empty() ? "" : "; limit: ", error.limit)));
}

}  // namespace holdfast::redis_locks
