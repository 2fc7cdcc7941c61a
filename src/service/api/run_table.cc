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

Status WriteCheckRun(const v1::CheckRunRequest& request, engine::Reply& reply,
                     v1::CheckRunResponse& response) {
  const auto outcome = OutcomeIn(reply, request.namespace_());
  if (!outcome.ok()) {
    return outcome.error();
  }
  response.set_resource(request.resource());
  if (const auto* done = std::get_if<core::RunDone>(*outcome)) {
    v1::CheckRunResponse::Done& out = *response.mutable_done();
    out.set_key(done->key);
    out.set_owner(done->owner);
    out.set_fencing_token(done->token);
    WriteTime(done->succeeded_at, *out.mutable_succeeded_at());
    return {};
  }
  if (const auto* due = std::get_if<core::RunDue>(*outcome)) {
    response.mutable_due()->set_key(due->key);
    WriteDuration(due->remember, *response.mutable_due()->mutable_remember());
    return {};
  }
  return WriteRunRefusal(**outcome, reply, response);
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
constinit const Verb<v1::RecordRunRequest, v1::RecordRunResponse> kRecordRun{
    "RecordRun", Access::kUser, ReadRecordRun, WriteRecordRun};
constinit const RespCall kCheckRunCall{"HOLDFAST.CHECKRUN",
                                       "name [PERIOD ms] [KEY key] [REMEMBER ms] [NAMESPACE ns]", 1,
                                       Plain<ReadRespCheckRun>};
constinit const RespCall kRecordRunCall{"HOLDFAST.RECORDRUN",
                                        "name lease_id key remember_ms [NAMESPACE ns]", 4,
                                        Plain<ReadRespRecordRun>};

}  // namespace

std::vector<Row> RunTable() {
  return {
      {AnyVerbOf<kCheckRun>(), "holdfast.v1.Locks.CheckRun", "/v1/locks/check-run", Http::kPost,
       &kCheckRunCall},
      {AnyVerbOf<kRecordRun>(), "holdfast.v1.Locks.RecordRun", "/v1/locks/record-run", Http::kPost,
       &kRecordRunCall},
  };
}

}  // namespace holdfast::api
