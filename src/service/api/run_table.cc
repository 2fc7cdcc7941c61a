// The API methods with which a job runs once, in their protobuf and RESP forms.
#include "holdfast/v1/locks.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"
#include "service/api/plain_call.h"

namespace holdfast::api {
namespace {

Result<EngineRequest> ReadCheckRun(v1::CheckRunRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::CheckRun check{request.resource(), request.key()};
  reader.ReadDuration("remember", request.remember(), check.remember);
  reader.ReadDuration("period", request.period(), check.period);
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(check)});
}

Result<EngineRequest> ReadCheckPeriod(v1::CheckPeriodRequest& request,
                                      const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  reader.Require(v1::CheckPeriodRequest::Calendar_IsValid(request.calendar()), "calendar",
                 "DAY, WEEK or MONTH", "is unknown");
  core::CallPeriod call{.calendar = static_cast<core::Calendar>(request.calendar()),
                        .time_zone = request.time_zone()};
  reader.ReadDuration("elapsed", request.elapsed(), call.elapsed);
  core::CheckRun check{.resource = request.resource(), .call = std::move(call)};
  reader.ReadDuration("period", request.period(), check.period);
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(check)});
}

template <typename Message>
void WriteSuccess(const core::RunDone& done, Message& out) {
  out.set_key(done.key);
  out.set_owner(done.owner);
  out.set_fencing_token(done.token);
  WriteTime(done.succeeded_at, *out.mutable_succeeded_at());
}

template <typename Response>
Status WriteRunRefusal(const core::Outcome& outcome, const engine::Reply& reply,
                       Response& response) {
  const auto* refused = std::get_if<core::Refused>(&outcome);
  if (refused == nullptr) {
    return UnexpectedReply("a run");
  }
  WriteRefusal(*refused, *response.mutable_refused());
  WriteHome(reply, *response.mutable_refused());
  return {};
}

template <typename Request>
Status WriteCheckRun(const Request& request, engine::Reply& reply, v1::CheckRunResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  if (const auto* done = std::get_if<core::RunDone>(*outcome)) {
    WriteSuccess(*done, *response.mutable_done());
    return {};
  }
  const auto* due = std::get_if<core::RunDue>(*outcome);
  if (due == nullptr) {
    return WriteRunRefusal(**outcome, reply, response);
  }
  if (due->IsMissed()) {
    response.mutable_missed()->set_key(due->key);
    return {};
  }
  v1::CheckRunResponse::Due& out = *response.mutable_due();
  out.set_key(due->key);
  WriteDuration(due->remember, *out.mutable_remember());
  if (due->time_left.has_value()) {
    WriteDuration(*due->time_left, *out.mutable_time_left());
  }
  return {};
}

Result<EngineRequest> ReadRecordRun(v1::RecordRunRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  FieldReader reader;
  core::RecordRun record{.resource = request.resource(), .key = request.key()};
  reader.ReadId("lease_id", request.lease_id(), record.lease_id);
  reader.ReadDuration("remember", request.remember(), record.remember);
  return reader.Finish(core::Command{principal, request.namespace_(), std::move(record)});
}

Status WriteRecordRun(const v1::RecordRunRequest& request, engine::Reply& reply,
                      v1::RecordRunResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  if (const auto* result = std::get_if<core::RunRecorded>(*outcome)) {
    response.set_recorded(result->recorded);
    response.set_cause(static_cast<v1::Cause>(result->cause));
    return {};
  }
  return WriteRunRefusal(**outcome, reply, response);
}

Result<EngineRequest> ReadListRuns(v1::ListRunsRequest& request, const std::string& /*principal*/) {
  SetDefaultNamespace(request);
  return FieldReader().Finish(
      core::Query(core::ListRuns{request.namespace_(), EscapedLockPrefix(request.prefix()),
                                 request.last_only(), request.page_size(), request.page_token()}));
}

Status WriteListRuns(const v1::ListRunsRequest& request, engine::Reply& reply,
                     v1::ListRunsResponse& response) {
  const auto page = ViewOf<core::RunsView>(reply, request.namespace_(), "ListRuns");
  if (!page.ok()) {
    return page.error();
  }
  for (const core::RunView& run : (*page)->runs) {
    WriteRun(run, *response.add_runs());
  }
  response.set_next_page_token((*page)->next);
  return {};
}

Result<EngineRequest> ReadForgetRun(v1::ForgetRunRequest& request, const std::string& principal) {
  SetDefaultNamespace(request);
  EscapeResource(request);
  return FieldReader().Finish(
      core::Command{principal, request.namespace_(),
                    core::ForgetRun{request.resource(), request.key(), request.reason()}});
}

Status WriteForgetRun(const v1::ForgetRunRequest& request, engine::Reply& reply,
                      v1::ForgetRunResponse& response) {
  const auto outcome = OutcomeOf<core::RunForgotten>(reply, request.namespace_(), "ForgetRun");
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  return (*outcome)->forgotten ? Status() : core::NoRecordError(request.resource(), request.key());
}

Result<engine::Request> ReadRespCheckPeriod(ArgumentReader& reader, const std::string& principal) {
  core::CheckRun check{EscapedLockName(reader.Text("resource"))};
  core::CallPeriod& call = check.call.emplace();
  const auto take_calendar = [&](const char* word, core::Calendar calendar) {
    if (!reader.Take(word)) {
      return false;
    }
    call.calendar = calendar;
    call.time_zone = reader.Text("time_zone");
    return true;
  };
  const std::string name_space = reader.Options([&] {
    if (reader.Take("PERIOD")) {
      check.period = reader.Time("period");
    } else if (reader.Take("ELAPSED")) {
      call.elapsed = reader.Time("elapsed");
    } else {
      return take_calendar("DAY", core::Calendar::kDay) ||
             take_calendar("WEEK", core::Calendar::kWeek) ||
             take_calendar("MONTH", core::Calendar::kMonth);
    }
    return true;
  });
  return reader.Finish(core::Command{principal, name_space, std::move(check)});
}

Result<engine::Request> ReadRespCheckRun(ArgumentReader& reader, const std::string& principal) {
  core::CheckRun check{EscapedLockName(reader.Text("resource"))};
  const std::string name_space = reader.Options([&] {
    if (reader.Take("PERIOD")) {
      check.period = reader.Time("period");
    } else if (reader.Take("KEY")) {
      check.key = reader.Text("key");
    } else if (reader.Take("REMEMBER")) {
      check.remember = reader.Time("remember");
    } else {
      return false;
    }
    return true;
  });
  return reader.Finish(core::Command{principal, name_space, std::move(check)});
}

Result<engine::Request> ReadRespRecordRun(ArgumentReader& reader, const std::string& principal) {
  core::RecordRun record{EscapedLockName(reader.Text("resource")), reader.Id("lease_id"),
                         std::string(reader.Text("key")), reader.Time("remember")};
  const std::string name_space = reader.Options();
  return reader.Finish(core::Command{principal, name_space, std::move(record)});
}

constinit const Verb<v1::CheckRunRequest, v1::CheckRunResponse> kCheckRun{
    "CheckRun", Access::kUser, ReadCheckRun, WriteCheckRun};
constinit const Verb<v1::CheckPeriodRequest, v1::CheckRunResponse> kCheckPeriod{
    "CheckPeriod", Access::kUser, ReadCheckPeriod, WriteCheckRun};
constinit const Verb<v1::ListRunsRequest, v1::ListRunsResponse> kListRuns{
    "ListRuns", Access::kUser, ReadListRuns, WriteListRuns};
constinit const Verb<v1::ForgetRunRequest, v1::ForgetRunResponse> kForgetRun{
    "ForgetRun", Access::kAdmin, ReadForgetRun, WriteForgetRun};
constinit const Verb<v1::RecordRunRequest, v1::RecordRunResponse> kRecordRun{
    "RecordRun", Access::kUser, ReadRecordRun, WriteRecordRun};
constinit const RespCall kCheckRunCall{"HOLDFAST.CHECKRUN",
                                       "name [PERIOD ms] [KEY key] [REMEMBER ms] [NAMESPACE ns]", 1,
                                       Plain<ReadRespCheckRun>};
constinit const RespCall kCheckPeriodCall{
    "HOLDFAST.CHECKPERIOD", "name [PERIOD ms] [DAY|WEEK|MONTH zone] [ELAPSED ms] [NAMESPACE ns]", 1,
    Plain<ReadRespCheckPeriod>};
constinit const RespCall kRecordRunCall{"HOLDFAST.RECORDRUN",
                                        "name lease_id key remember_ms [NAMESPACE ns]", 4,
                                        Plain<ReadRespRecordRun>};

}  // namespace

void WriteRun(const core::RunView& view, v1::Run& out) {
  out.set_resource(view.resource);
  out.set_name(ReadableLockName(view.resource));
  WriteSuccess(view.run, out);
  WriteDuration(view.remaining, *out.mutable_remaining());
}

std::vector<Row> RunTable() {
  constexpr const char* kForOperators = "it is for operators, who have the command line";
  return {
      {AnyVerbOf<kCheckRun>(), "holdfast.v1.Locks.CheckRun", "/v1/locks/check-run", Http::kPost,
       &kCheckRunCall},
      {AnyVerbOf<kRecordRun>(), "holdfast.v1.Locks.RecordRun", "/v1/locks/record-run", Http::kPost,
       &kRecordRunCall},
      {AnyVerbOf<kCheckPeriod>(), "holdfast.v1.Locks.CheckPeriod", "/v1/locks/check-period",
       Http::kPost, &kCheckPeriodCall},
      {AnyVerbOf<kListRuns>(), "holdfast.v1.Locks.ListRuns", "/v1/locks/runs", Http::kGetOrPost,
       nullptr, kForOperators},
      {AnyVerbOf<kForgetRun>(), "holdfast.v1.Locks.ForgetRun", "/v1/locks/forget-run", Http::kPost,
       nullptr, kForOperators},
  };
}

}  // namespace holdfast::api
