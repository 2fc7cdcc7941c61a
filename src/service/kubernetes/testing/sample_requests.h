// Valid requests of the Kubernetes API, and a check of what the front makes of any request. The
// fuzzer and the seeded test both start from these.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "service/core/validate.h"
#include "service/kubernetes/api_request.h"
#include "service/kubernetes/lease_json.h"
#include "service/kubernetes/operation.h"

namespace holdfast::kubernetes {

inline constexpr std::string_view kLeasesPath =
    "/apis/coordination.k8s.io/v1/namespaces/default/leases";
inline constexpr const char* kProtobufContent = "application/vnd.kubernetes.protobuf";
inline constexpr const char* kJsonPatch = "application/json-patch+json";
inline constexpr const char* kMergePatch = "application/merge-patch+json";
inline constexpr const char* kStrategicPatch = "application/strategic-merge-patch+json";
inline constexpr const char* kApplyPatch = "application/apply-patch+yaml";

inline http::HttpRequest SampleRequest(const char* method, std::string_view rest,
                                       std::string_view body = {},
                                       const char* type = "application/json") {
  return {
      method, std::string(kLeasesPath).append(rest), {{"content-type", type}}, std::string(body)};
}

// The Lease "pb" with the holder "me", a duration of 15 s and a renew time.
inline std::string_view SampleProtobuf() {
  using std::string_view_literals::operator""sv;
  return "k8s\0\n\x1f\n\x16"
         "coordination.k8s.io/v1\x12\x05Lease\x12!\n\r\n\x02pb\x1a\x07"
         "default\x12\x10\n\x02me\x10\x0f\"\x06\x08\x80\x9c\xb8\xd8\x06(\0"sv;
}

inline std::array<http::HttpRequest, 10> SampleRequests() {
  return {
      SampleRequest("POST", "", SampleProtobuf(), kProtobufContent),
      SampleRequest("PUT", "/db",
                    R"({"kind":"Lease","metadata":{"name":"db","resourceVersion":"7",)"
                    R"("creationTimestamp":null,"labels":{"a":"b"},"annotations":{"c":"d"},)"
                    R"("ownerReferences":[{"kind":"Pod","name":"p","controller":true}]},)"
                    R"("spec":{"holderIdentity":"me","leaseDurationSeconds":15,)"
                    R"("renewTime":"2026-12-01T10:00:00.000000+02:00","leaseTransitions":1}})"),
      SampleRequest("DELETE", "/db", R"({"preconditions":{"uid":"1","resourceVersion":"7"}})"),
      SampleRequest("GET", "/db?pretty=true"),
      SampleRequest("GET", "?limit=5&continue=7_default_db&labelSelector=a+in+(b,c),!d"),
      SampleRequest("GET", "?watch=1&resourceVersion=7&fieldSelector=metadata.name%3Ddb"),
      SampleRequest("PATCH", "/db",
                    R"({"metadata":{"resourceVersion":"8","labels":{"a":null}},)"
                    R"("spec":{"holderIdentity":"me","renewTime":"2026-12-01T10:00:02.000000Z"}})",
                    kMergePatch),
      SampleRequest("PATCH", "/db",
                    R"([{"op":"test","path":"/spec/holderIdentity","value":"me"},)"
                    R"({"op":"add","path":"/metadata/labels/e","value":"f"},)"
                    R"({"op":"copy","from":"/metadata/ownerReferences/0",)"
                    R"("path":"/metadata/ownerReferences/-"},)"
                    R"({"op":"move","from":"/metadata/labels/a","path":"/metadata/labels/g"},)"
                    R"({"op":"remove","path":"/spec/renewTime"}])",
                    kJsonPatch),
      SampleRequest("PATCH", "/db",
                    R"({"metadata":{"$setElementOrder/ownerReferences":[{"uid":"2"}],)"
                    R"("ownerReferences":[{"uid":"2","name":"q"},{"uid":"","$patch":"delete"}],)"
                    R"("labels":{"$patch":"replace","e":"f"}}})",
                    kStrategicPatch),
      SampleRequest("PATCH", "/db?fieldManager=kubectl",
                    R"({"apiVersion":"coordination.k8s.io/v1","kind":"Lease",)"
                    R"("metadata":{"name":"db"},"spec":{"leaseDurationSeconds":20}})",
                    kApplyPatch)};
}

// The Lease "db" as the sample update has stored it. Its holder is "me".
inline core::LeaseObject SampleObject() {
  const auto update = std::get<ApiRequest>(ReadRequest(SampleRequests()[1]));
  return {.name_space = "default",
          .name = "db",
          .uid = Id128{2},
          .version = 8,
          .token = 1,
          .content = std::get<core::WriteLease>(update.command.value()).content};
}

inline void CheckRefusal(const http::HttpResponse& response) {
  HF_CHECK(response.status == 200 ||
               (response.status / 100 == 4 && response.body.starts_with(R"({"kind":"Status")")),
           "bad input gets a Status");
}

// Aborts unless the request gets a response or becomes something that the core accepts, and unless
// what it would store can be shown again. Returns whether it was accepted.
inline bool CheckAnyRequest(const http::HttpRequest& request) {
  auto read = ReadRequest(request);
  if (const auto* response = std::get_if<http::HttpResponse>(&read)) {
    CheckRefusal(*response);
    return false;
  }
  const ApiRequest& api = std::get<ApiRequest>(read);
  if (api.verb == ApiRequest::Verb::kWatch) {
    HF_CHECK(core::Check(core::ReadLeaseChanges{api.scope}).ok(), "the core accepts the watch");
    return true;
  }
  Operation operation(api, "tester");
  Operation::Step step = operation.Begin();
  if (api.patch.has_value()) {
    HF_CHECK(core::Check(core::ReadLeases{api.scope}).ok(), "the core accepts the patch's read");
    static const core::LeasesView kFound{.objects = {SampleObject()}};
    step = operation.OnReply({1, core::View(kFound)}, WallTime{});
  }
  if (const auto* response = std::get_if<http::HttpResponse>(&step)) {
    CheckRefusal(*response);
    return false;
  }
  const auto& next = std::get<engine::Request>(step);
  HF_CHECK(std::visit([](const auto& any) { return core::Validate(any).ok(); }, next),
           "the core accepts the request");
  const auto* command = std::get_if<core::Command>(&next);
  if (const auto* write = command ? std::get_if<core::WriteLease>(&command->body) : nullptr) {
    const http::HttpResponse shown =
        LeaseResponse(api, {.name = write->resource, .content = write->content}, WallTime{});
    const auto again = ReadRequest({"PUT",
                                    "/apis/coordination.k8s.io/v1/namespaces/" +
                                        api.scope.name_space + "/leases/" + write->resource,
                                    {},
                                    shown.body});
    HF_CHECK(std::holds_alternative<ApiRequest>(again), "a client can send back what it gets");
  }
  return true;
}

}  // namespace holdfast::kubernetes
