// The steps of a Redis job: read the keys, run the commands, propose the changes, and retry.
#include "service/redis_locks/job_executor.h"

#include <fmt/core.h>

#include "common/base/planted.h"
#include "service/redis_locks/set_commands.h"
#include "service/redis_locks/token_counter.h"

namespace holdfast::redis_locks {
namespace {

constexpr int kMaxRequests = 400;

Value RefusalToReply(const core::Refused& refused) {
  const std::string reason =
      refused.code == core::RefusalCode::kFencingRequired
          ? "the namespace is strict, and its protection is not fenced"
      : refused.code == core::RefusalCode::kGrantsBlocked
          ? fmt::format(
                "grants are blocked for another {} ms after a recovery or a change of regions",
                ToMillis(refused.retry_after.value_or(Duration{})))
          : "the limit is " + refused.limit;
  const Refusal refusal =
      refused.code == core::RefusalCode::kFencingRequired ? Refusal::kFencingRequired
      : refused.code == core::RefusalCode::kGrantsBlocked ? Refusal::kGrantsBlocked
                                                          : Refusal::kLimit;
  return Value::Error(fmt::format("ERR {}: {}", core::RefusalName(refused.code), reason), refusal);
}

Refusal RefusalOf(const Error& error) {
  if (error.code == ErrorCode::kUnauthenticated || error.code == ErrorCode::kPermissionDenied) {
    return Refusal::kDenied;
  }
  if (error.code == ErrorCode::kInvalidArgument) {
    return error.field == "ttl" ? Refusal::kExpiry : Refusal::kLimit;
  }
  return Refusal::kUnavailable;
}

const char* RedisErrorCode(ErrorCode code) {
  return code == ErrorCode::kUnavailable || code == ErrorCode::kUnknownOutcome ? "LOADING"
         : code == ErrorCode::kOverloaded                                      ? "TRYAGAIN"
         : code == ErrorCode::kUnauthenticated                                 ? "NOAUTH"
         : code == ErrorCode::kPermissionDenied                                ? "NOPERM"
         : code == ErrorCode::kNotFound                                        ? "NOTFOUND"
                                                                               : "ERR";
}

}  // namespace

Invocation::Invocation(const Command& command, Arguments arguments)
    : command_(&command), arguments_(arguments.begin(), arguments.end()) {
  std::size_t size = 0;
  for (const std::string_view argument : arguments) {
    size += argument.size();
  }
  bytes_.resize(size);
  char* position = bytes_.data();
  for (std::string_view& argument : arguments_) {
    argument = {position, argument.copy(position, argument.size())};
    position += argument.size();
  }
}

void Invocation::DeclareKeys(WorkingSet& working_set) const {
  for (const std::string_view key :
       command_->keys == Command::Keys::kPairs ? Arguments() : keys()) {
    if (command_->keys != Command::Keys::kScript || !IsSymfonyProbe(key)) {
      working_set.Find(key);
    }
  }
}

JobExecutor::JobExecutor(SharedState& shared, Job job)
    : shared_(shared),
      job_(std::move(job)),
      working_set_(std::move(job_.client)),
      scripts_(shared.scripts, !shared.is_standalone),
      allow_stale_read_(!shared.is_standalone) {}

JobExecutor::Next JobExecutor::Begin() {
  return job_.uses_scripts ? StartRequest(RequestType::kScriptRight) : Start();
}

JobExecutor::Next JobExecutor::Start() {
  if (job_.type == Job::Type::kQueuedScript) {
    return Finish({Value::Type::kStatus, 0, "QUEUED"});
  }
  if (job_.type == Job::Type::kWalk) {
    return StartRequest(RequestType::kWalk);
  }
  if (job_.type == Job::Type::kSubscribe) {
    for (const std::string& channel : job_.subscribing->channels) {
      working_set_.Find(channel);
    }
    reply_ = std::move(job_.subscribing->acknowledgements);
    return StartRequest(RequestType::kSubscribe);
  }
  for (const Invocation& invocation : job_.invocations) {
    invocation.DeclareKeys(working_set_);
  }
  return working_set_.has_unread_keys() ? StartRequest(RequestType::kReadKeys) : Evaluate();
}

Value JobExecutor::RunJob(std::int64_t token) {
  working_set_.BeginRun();
  CommandContext context{working_set_, scripts_, job_.now, token};
  if (job_.type == Job::Type::kCommand) {
    return job_.invocations.front().Run(context);
  }
  bool unchanged = true;
  for (auto& [name, version] : job_.watched) {
    const WorkingSet::Key key = working_set_.Find(name);
    if (job_.type == Job::Type::kWatch) {
      version = working_set_.VersionOf(key);
    }
    unchanged = version == working_set_.VersionOf(key) && unchanged;
    if (working_set_.Exists(key)) {
      // The client compared the value between WATCH and MULTI.
      working_set_.ValueOf(key);
    }
  }
  if (job_.type == Job::Type::kWatch || !unchanged) {
    return unchanged ? Value::Ok() : Value{Value::Type::kNullArray};
  }
  Value replies = Value::Array();
  for (const Invocation& invocation : job_.invocations) {
    replies.items.push_back(invocation.Run(context));
  }
  // StackExchange.Redis treats any transaction that ran as a successful extension, whatever its
  // commands return. So the transaction must abort.
  return working_set_.needs_rerun() && !job_.watched.empty() ? Value{Value::Type::kNullArray}
                                                             : replies;
}

JobExecutor::Next JobExecutor::Evaluate() {
  reply_ = RunJob(kTokenPlaceholder);
  if (working_set_.needs_rerun() && job_.watched.empty()) {
    reply_ = RunJob(kTokenPlaceholder);
  }
  if (reply_.type == Value::Type::kNullArray) {
    working_set_.RollBackTo(0);
  }
  if (std::optional<Value> lost = job_.last_lock != nullptr
                                      ? CheckLastLockIsHeld(working_set_, *job_.last_lock)
                                      : std::nullopt;
      lost.has_value() && !working_set_.has_unread_keys()) {
    return Finish(std::move(*lost));
  }
  if (working_set_.has_too_many_keys()) {
    return Finish(Value::Error(kTooManyKeysError, Refusal::kLimit));
  }
  if (working_set_.has_unread_keys()) {
    return StartRequest(RequestType::kReadKeys);
  }
  if (!scripts_.to_find().empty() || scripts_.to_store()) {
    return StartRequest(scripts_.to_find().empty() ? RequestType::kStoreScript
                                                   : RequestType::kFindScript);
  }
  if (working_set_.change_count() > 0) {
    return ProposeChanges();
  }
  // A deposed leader may refuse a lock that is free by now, which is harmless. But it must not tell
  // a client that it still holds a lock, so such a reply needs a fresh read.
  if (allow_stale_read_ && working_set_.needs_fresh_read() && !working_set_.Resources().empty() &&
      !Planted(Bug::kStaleReadConfirmsHolder)) {
    allow_stale_read_ = false;
    return StartRequest(RequestType::kReadKeys);
  }
  return Next::kDone;
}

JobExecutor::Next JobExecutor::ProposeChanges() {
  if (working_set_.draws_token()) {
    // Scripts tend to compare a counter with 1. The second number reveals most other uses.
    const RunResult first{reply_, working_set_.BuildSteps()};
    for (const std::int64_t token : {1, 348}) {
      if (!OnlyReturnsToken(first, {RunJob(token), working_set_.BuildSteps()}, token)) {
        return Finish(Value::Error(
            "ERR INCR returns a fencing token that is drawn after the script has run, so the "
            "script can return it, but cannot store it or compute with it",
            Refusal::kScriptError));
      }
    }
  }
  shared_.pending_sequences.erase(std::exchange(sequence_, ++shared_.last_sequence));
  shared_.pending_sequences.insert(shared_.pending_sequences.end(), sequence_);
  return StartRequest(RequestType::kChangeKeys);
}

JobExecutor::Next JobExecutor::OnPage(const engine::Reply& response) {
  may_have_applied_ = job_.walk->changes_keys();
  failing_since_.reset();
  std::optional<Value> reply = job_.walk->OnPage(response);
  return reply.has_value() ? Finish(std::move(*reply)) : Next::kSendRequest;
}

JobExecutor::Next JobExecutor::StartRequest(RequestType type) {
  request_type_ = type;
  // Each script is looked up and stored at most once, so these requests cannot repeat.
  const bool about_script = type == RequestType::kFindScript || type == RequestType::kStoreScript;
  return about_script || ++request_count_ <= kMaxRequests
             ? Next::kSendRequest
             : Finish(
                   Value::Error("TRYAGAIN other clients keep changing the keys; nothing was done",
                                Refusal::kUnavailable));
}

JobExecutor::Next JobExecutor::Finish(Value value) {
  reply_ = std::move(value);
  if (reply_.is_error()) {
    failure_ = {reply_.refusal, reply_.text, std::string(working_set_.first_resource())};
  }
  return Next::kDone;
}

engine::Request JobExecutor::BuildRequest() const {
  const ClientIdentity& client = working_set_.client();
  const std::string name_space = core::NamespaceOfDatabase(job_.database);
  switch (request_type_) {
    case RequestType::kScriptRight:
      return core::Query(core::FindScript{});
    case RequestType::kReadKeys:
      return core::Query(core::ReadKeys{name_space, working_set_.Resources(), allow_stale_read_});
    case RequestType::kChangeKeys:
      return core::Command{
          client.principal, name_space,
          core::ChangeKeys{working_set_.BuildSteps(),
                           client.owner,
                           {shared_.id, sequence_, *shared_.pending_sequences.begin()}}};
    case RequestType::kFindScript:
      return core::Query(core::FindScript{*scripts_.to_find().begin()});
    case RequestType::kStoreScript:
      return core::Command{client.principal, "", *scripts_.to_store()};
    case RequestType::kWalk:
      return job_.walk->BuildRequest(client.principal, name_space);
    case RequestType::kSubscribe:
      return working_set_.has_unread_keys()
                 ? core::Query(core::ReadKeys{name_space, working_set_.Resources(), true})
                 : core::Query(core::GetNamespace{name_space});
    case RequestType::kCreateNamespace:
      break;
  }
  core::ChangeNamespace create;
  create.verb = core::NamespaceVerb::kCreate;
  create.name = name_space;
  return core::Command{client.principal, "", create};
}

JobExecutor::Next JobExecutor::OnReply(engine::Reply& response, BootTime now) {
  if (const auto* error = std::get_if<Error>(&response.answer)) {
    const bool is_empty =
        request_type_ == RequestType::kWalk && error->code == ErrorCode::kNotFound;
    return is_empty ? OnPage(response) : OnError(*error, now);
  }
  if (request_type_ == RequestType::kWalk) {
    return OnPage(response);
  }
  if (request_type_ == RequestType::kSubscribe) {
    return Next::kDone;
  }
  if (const auto* outcome = std::get_if<core::Outcome>(&response.answer)) {
    return OnOutcome(*outcome);
  }
  if (checks_script_right()) {
    return OnScriptsAllowed();
  }
  auto& view = std::get<core::View>(response.answer);
  if (const auto* script = std::get_if<core::ScriptView>(&view)) {
    scripts_.OnLookupResult(*script);
    if (!scripts_.to_find().empty()) {
      return StartRequest(RequestType::kFindScript);
    }
  } else if (auto* keys = std::get_if<core::KeysView>(&view)) {
    working_set_.SetKeyStates(std::move(keys->keys));
  } else {
    // The namespace of this database does not exist yet.
    working_set_.SetKeyStates({});
  }
  return Evaluate();
}

JobExecutor::Next JobExecutor::OnOutcome(const core::Outcome& outcome) {
  may_have_applied_ = false;
  if (const auto* changed = std::get_if<core::KeysChanged>(&outcome)) {
    applied_ = changed->done;
    if (changed->token != 0) {
      FillInToken(reply_, static_cast<std::int64_t>(changed->token));
    }
    return changed->done ? Next::kDone : StartRequest(RequestType::kReadKeys);
  }
  if (const auto* refused = std::get_if<core::Refused>(&outcome)) {
    return Finish(RefusalToReply(*refused));
  }
  if (const auto* created = std::get_if<core::NamespaceChanged>(&outcome);
      created != nullptr && created->result == core::NamespaceResult::kLimit) {
    return Finish(Value::Error(
        "ERR cannot create the namespace for this database: the limit of namespaces is reached",
        Refusal::kLimit));
  }
  if (request_type_ == RequestType::kStoreScript) {
    scripts_.OnStored();
  } else if (request_type_ == RequestType::kCreateNamespace) {
    tried_namespace_ = true;
  }
  return job_.type == Job::Type::kWalk ? StartRequest(RequestType::kWalk) : Evaluate();
}

JobExecutor::Next JobExecutor::OnError(const Error& error, BootTime now) {
  const bool unknown = error.code == ErrorCode::kUnknownOutcome;
  const bool changes = request_type_ == RequestType::kChangeKeys ||
                       (request_type_ == RequestType::kWalk && job_.walk->changes_keys());
  may_have_applied_ = may_have_applied_ || (unknown && changes);
  if (request_type_ == RequestType::kSubscribe) {
    return Fail(error);
  }
  if (unknown || error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kOverloaded) {
    failing_since_ = failing_since_.value_or(now - job_.waited);
    // Through an agent, the namespace may be created only on the link that found it missing. So the
    // retry starts with the change again.
    request_type_ =
        request_type_ == RequestType::kCreateNamespace ? RequestType::kChangeKeys : request_type_;
    return now - *failing_since_ < kRetryTimeout ? Next::kRetryAfterDelay : Fail(error);
  }
  if (request_type_ == RequestType::kChangeKeys && error.code == ErrorCode::kNotFound &&
      !tried_namespace_) {
    return StartRequest(RequestType::kCreateNamespace);
  }
  return Fail(error);
}

JobExecutor::Next JobExecutor::Fail(const Error& error) {
  // A subscription is acknowledged in any case. Libraries also poll, so they work without messages.
  if (request_type_ == RequestType::kSubscribe) {
    if (RefusalOf(error) == Refusal::kDenied) {
      failure_ = {Refusal::kDenied, "the subscription gets no messages: " + error.message};
    }
    return Next::kDone;
  }
  // Libraries retry by themselves after LOADING, so that code is used only if nothing was changed.
  if (may_have_applied_) {
    return Finish(Value::Error(
        "UNKNOWNOUTCOME the leader was lost: the command may or may not have taken effect",
        Refusal::kUnavailable));
  }
  return Finish(Value::Error(fmt::format("{} {}{}{}", RedisErrorCode(error.code), error.message,
                                         error.limit.empty() ? "" : "; limit: ", error.limit),
                             RefusalOf(error)));
}

}  // namespace holdfast::redis_locks
