#include "service/kubernetes/lease_json.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include <absl/time/time.h>
#include <nlohmann/json.hpp>

#include "common/base/time_text.h"
#include "kubernetes/lease.pb.h"
#include "service/kubernetes/json.h"
#include "service/kubernetes/lease_body.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

// Go clients accept these times only with exactly six decimals.
std::string MicroTime(absl::Time time) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E6SZ", time, absl::UTCTimeZone());
}

std::string MicroTime(const google::protobuf::Timestamp& time) {
  return MicroTime(absl::FromUnixSeconds(time.seconds()) + absl::Nanoseconds(time.nanos()));
}

std::string MicroTime(WallTime time) {
  return MicroTime(absl::UnixEpoch() + absl::FromChrono(time.time_since_epoch()));
}

// The prefix keeps an elector from taking a native lock's owner for its own identity.
std::string HolderOf(const core::LeaseObject& object) {
  return object.other_holder ? "holdfast:" + object.other_holder->owner : object.content.holder;
}

wire::Lease DocumentOf(const core::LeaseObject& object) {
  wire::Lease document;
  if (!document.ParseFromString(object.content.document)) {
    document.Clear();
  }
  return document;
}

Json OwnerJson(const wire::OwnerReference& owner) {
  Json json = {{"apiVersion", owner.api_version()},
               {"kind", owner.kind()},
               {"name", owner.name()},
               {"uid", owner.uid()}};
  if (owner.has_controller()) {
    json["controller"] = owner.controller();
  }
  if (owner.has_block_owner_deletion()) {
    json["blockOwnerDeletion"] = owner.block_owner_deletion();
  }
  return json;
}

Json MetadataJson(const ApiRequest& request, const core::LeaseObject& object,
                  const wire::Metadata& stored) {
  Json json = {{"name", object.name},
               {"namespace", request.NamespaceOf(object)},
               {"uid", UidText(object.uid)},
               {"resourceVersion", std::to_string(object.version)},
               {"creationTimestamp", FormatRfc3339Seconds(object.created)}};
  if (!object.content.labels.empty()) {
    json["labels"] = DecodeLabels(object.content.labels);
  }
  Labels annotations(stored.annotations().begin(), stored.annotations().end());
  annotations[kTokenAnnotation] = std::to_string(object.token);
  json["annotations"] = annotations;
  for (const wire::OwnerReference& owner : stored.owner_references()) {
    json["ownerReferences"].push_back(OwnerJson(owner));
  }
  return json;
}

Json SpecJson(const core::LeaseObject& object, const wire::LeaseSpec& stored) {
  Json json = Json::object();
  if (stored.has_holder_identity() || !HolderOf(object).empty()) {
    json["holderIdentity"] = HolderOf(object);
  }
  if (const auto& other = object.other_holder) {
    json["leaseDurationSeconds"] = std::chrono::ceil<std::chrono::seconds>(other->ttl).count();
    json["acquireTime"] = MicroTime(other->since);
    json["renewTime"] = MicroTime(other->renewed);
  } else {
    if (stored.has_lease_duration_seconds()) {
      json["leaseDurationSeconds"] = stored.lease_duration_seconds();
    }
    if (stored.has_acquire_time()) {
      json["acquireTime"] = MicroTime(stored.acquire_time());
    }
    if (stored.has_renew_time()) {
      json["renewTime"] = MicroTime(stored.renew_time());
    }
  }
  if (stored.has_lease_transitions() || object.content.transitions > 0) {
    json["leaseTransitions"] = object.content.transitions;
  }
  return json;
}

// The items of a list have no kind of their own.
Json ItemJson(const ApiRequest& request, const core::LeaseObject& object) {
  const wire::Lease document = DocumentOf(object);
  return {{"metadata", MetadataJson(request, object, document.metadata())},
          {"spec", SpecJson(object, document.spec())}};
}

// Returns the age in the largest unit of which it has at least two.
std::string AgeText(Duration age) {
  const std::int64_t seconds = std::max<std::int64_t>(ToMillis(age) / 1000, 0);
  constexpr std::array<std::pair<std::int64_t, char>, 3> kUnits{
      {{86'400, 'd'}, {3600, 'h'}, {60, 'm'}}};
  for (const auto& [length, unit] : kUnits) {
    if (seconds >= 2 * length) {
      return std::to_string(seconds / length) + unit;
    }
  }
  return std::to_string(seconds) + 's';
}

Json ObjectJson(const ApiRequest& request, const core::LeaseObject& object) {
  Json json = {{"kind", "Lease"}, {"apiVersion", kApiVersion}};
  json.update(ItemJson(request, object));
  return json;
}

Json RowJson(const ApiRequest& request, const core::LeaseObject& object, WallTime now) {
  Json shown = ObjectJson(request, object);
  if (!request.rows_have_leases) {
    shown.update({{"kind", "PartialObjectMetadata"}, {"apiVersion", "meta.k8s.io/v1"}});
    shown.erase("spec");
  }
  return {{"cells", Json::array({object.name, HolderOf(object), AgeText(now - object.created),
                                 std::to_string(object.token)})},
          {"object", std::move(shown)}};
}

Json TableJson(Json metadata, Json rows) {
  const auto column = [](const char* name, const char* format, const char* description,
                         int priority) {
    return Json{{"name", name},
                {"type", "string"},
                {"format", format},
                {"description", description},
                {"priority", priority}};
  };
  // kubectl shows a column with the priority 1 only with `-o wide`.
  return {{"kind", "Table"},
          {"apiVersion", "meta.k8s.io/v1"},
          {"metadata", std::move(metadata)},
          {"columnDefinitions",
           Json::array({column("Name", "name", "The name of the lease and of its lock.", 0),
                        column("Holder", "", "The holder, until its lease runs out.", 0),
                        column("Age", "", "The time since the lease was created.", 0),
                        column("Token", "", "The fencing token of the latest holder.", 1)})},
          {"rows", std::move(rows)}};
}

Json LeaseJson(const ApiRequest& request, const core::LeaseObject& object, WallTime now) {
  if (request.as_table) {
    return TableJson({{"resourceVersion", std::to_string(object.version)}},
                     Json::array({RowJson(request, object, now)}));
  }
  return ObjectJson(request, object);
}

std::string EventLine(const char* type, Json object) {
  return LineOf({{"type", type}, {"object", std::move(object)}});
}

}  // namespace

bool HasRunOut(const core::LeaseObject& object) {
  return object.token != 0 && HolderOf(object).empty() &&
         !DocumentOf(object).spec().has_holder_identity();
}

std::string LeaseText(const ApiRequest& request, const core::LeaseObject& object) {
  return LineOf(ObjectJson(request, object));
}

http::HttpResponse LeaseResponse(const ApiRequest& request, const core::LeaseObject& object,
                                 WallTime now, int status) {
  return ResponseOf(LeaseJson(request, object, now), status);
}

void AppendListItem(const ApiRequest& request, const core::LeaseObject& object, WallTime now,
                    std::string& items) {
  items += items.empty() ? "" : ",";
  items += LineOf(request.as_table ? RowJson(request, object, now) : ItemJson(request, object));
  items.pop_back();  // This is the end of the line.
}

http::HttpResponse ListResponse(const ApiRequest& request, const std::string& items,
                                std::uint64_t version, const std::string& next) {
  Json metadata = {{"resourceVersion", std::to_string(version)}};
  if (!next.empty()) {
    metadata["continue"] = next;
  }
  http::HttpResponse response = ResponseOf(request.as_table ? TableJson(metadata, Json::array())
                                                            : Json{{"kind", "LeaseList"},
                                                                   {"apiVersion", kApiVersion},
                                                                   {"metadata", metadata},
                                                                   {"items", Json::array()}});
  // In both forms, the empty array is the last member.
  response.body.insert(response.body.rfind(']'), items);
  return response;
}

http::HttpResponse NamespaceResponse(const std::string& name) {
  return ResponseOf({{"kind", "Namespace"},
                     {"apiVersion", "v1"},
                     {"metadata", {{"name", name}}},
                     {"status", {{"phase", "Active"}}}});
}

std::string ChangeEvent(const ApiRequest& request, core::LeaseChange::Kind kind,
                        const core::LeaseObject& object, WallTime now) {
  constexpr std::array kTypes = {"ADDED", "MODIFIED", "DELETED"};
  return EventLine(kTypes.at(static_cast<std::size_t>(kind) - 1), LeaseJson(request, object, now));
}

std::string EndOfObjectsEvent(std::uint64_t version) {
  return EventLine("BOOKMARK", {{"kind", "Lease"},
                                {"apiVersion", kApiVersion},
                                {"metadata",
                                 {{"resourceVersion", std::to_string(version)},
                                  {"annotations", {{"k8s.io/initial-events-end", "true"}}}}}});
}

std::string ErrorEvent(const http::HttpResponse& failure) {
  return EventLine("ERROR", Json::parse(failure.body));
}

}  // namespace holdfast::kubernetes
