#include "service/kubernetes/lease_body.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <fmt/format.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/time_util.h>
#include <nlohmann/json.hpp>

#include "common/base/names.h"
#include "common/base/protobuf_versions.h"
#include "common/base/text.h"
#include "kubernetes/lease.pb.h"
#include "service/kubernetes/json.h"
#include "service/kubernetes/status.h"

namespace holdfast::kubernetes {
namespace {

using MaybeFailure = std::optional<http::HttpResponse>;

constexpr std::string_view kProtobufType = "application/vnd.kubernetes.protobuf";
constexpr std::string_view kProtobufPrefix("k8s\0", 4);

MaybeFailure DecodeProtobuf(std::string_view body, google::protobuf::Message& message,
                            wire::Envelope& envelope) {
  const ProtobufLogSilencer silencer;
  if (body.starts_with(kProtobufPrefix) &&
      envelope.ParseFromString(std::string(body.substr(kProtobufPrefix.size()))) &&
      message.ParseFromString(envelope.raw())) {
    message.DiscardUnknownFields();
    return std::nullopt;
  }
  return Failure(400, "the body is not a protobuf message of Kubernetes");
}

MaybeFailure DecodeJson(const std::string& body, google::protobuf::Message& message) {
  // The parser of protobuf takes more than JSON, such as single quotes.
  const std::size_t first = body.find_first_not_of(" \t\r\n");
  if (first == std::string::npos || body[first] != '{' || !Json::accept(body)) {
    return Failure(400, "the body is not a JSON object");
  }
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  const auto status = google::protobuf::util::JsonStringToMessage(body, &message, options);
  if (!status.ok()) {
    return Failure(
        400, fmt::format("the body cannot be handled as a {}: {}", message.GetDescriptor()->name(),
                         std::string(status.message())));
  }
  return std::nullopt;
}

// Fills in `envelope` only if the body is protobuf.
MaybeFailure DecodeBody(const http::HttpRequest& request, google::protobuf::Message& message,
                        wire::Envelope& envelope) {
  const std::string type = MediaTypeOf(request);
  if (type == kProtobufType) {
    return DecodeProtobuf(request.body, message, envelope);
  }
  // An API server takes a body without a type for JSON. But any web page can send such a body to a
  // server on loopback, and a browser then adds Origin.
  if (type == "application/json" || (type.empty() && request.Field("origin").empty())) {
    return DecodeJson(request.body, message);
  }
  return Failure(415,
                 fmt::format("the content type must be application/json or {}", kProtobufType));
}

// Versions and uids are opaque to clients, so one that Holdfast cannot have issued is just
// outdated.
core::LeasePreconditions ReadPreconditions(const std::string& version, std::string uid) {
  core::LeasePreconditions expected;
  if (!version.empty() && !absl::SimpleAtoi(version, &expected.version)) {
    expected.version = UINT64_MAX;
  }
  if (!uid.empty()) {
    std::erase(uid, '-');
    const Id128 parsed = ParseId(uid).value_or(Id128{});
    expected.uid = IsZero(parsed) ? Id128{1} : parsed;
  }
  return expected;
}

bool IsValidTime(const google::protobuf::Timestamp& time) {
  using google::protobuf::util::TimeUtil;
  return time.seconds() >= TimeUtil::kTimestampMinSeconds &&
         time.seconds() <= TimeUtil::kTimestampMaxSeconds && time.nanos() >= 0 &&
         time.nanos() < 1'000'000'000;
}

std::vector<FieldError> FindFieldErrors(const wire::Lease& lease) {
  constexpr std::size_t kErrorsMax = 10;
  std::vector<FieldError> errors;
  const auto require = [&errors](bool holds, const char* field, std::string_view value,
                                 const char* rule) {
    if (!holds && errors.size() < kErrorsMax) {
      errors.push_back({field, fmt::format("Invalid value: {}: {}", names::Quoted(value), rule)});
    }
  };
  const wire::Metadata& metadata = lease.metadata();
  if (metadata.name().empty()) {
    errors.push_back({"metadata.name", "a name is required, and generateName is not supported",
                      "FieldValueRequired"});
  }
  require(metadata.name().empty() || IsObjectName(metadata.name()), "metadata.name",
          metadata.name(),
          "must be a DNS name of at most 253 lower-case letters, digits, '-' and '.'");
  constexpr const char* kKeyRule = "must be a key such as 'app' or 'example.com/app'";
  for (const auto& [key, value] : metadata.labels()) {
    require(IsLabelKey(key), "metadata.labels", key, kKeyRule);
    require(IsLabelValue(value), "metadata.labels", value,
            "must have at most 63 letters, digits, and '-', '_' or '.' between them");
  }
  for (const auto& [key, value] : metadata.annotations()) {
    require(IsLabelKey(Lower(key)), "metadata.annotations", key, kKeyRule);
  }
  for (const std::string& finalizer : metadata.finalizers()) {
    require(false, "metadata.finalizers", finalizer, "Holdfast does not support finalizers");
  }
  const wire::LeaseSpec& spec = lease.spec();
  require(!spec.has_lease_duration_seconds() || spec.lease_duration_seconds() > 0,
          "spec.leaseDurationSeconds", std::to_string(spec.lease_duration_seconds()),
          "must be greater than 0");
  require(spec.lease_transitions() >= 0, "spec.leaseTransitions",
          std::to_string(spec.lease_transitions()), "must not be negative");
  constexpr const char* kTimeRule = "must be a time in the years 1 to 9999";
  require(IsValidTime(spec.acquire_time()), "spec.acquireTime",
          std::to_string(spec.acquire_time().seconds()), kTimeRule);
  require(IsValidTime(spec.renew_time()), "spec.renewTime",
          std::to_string(spec.renew_time().seconds()), kTimeRule);
  return errors;
}

MaybeFailure CheckAgainstUrl(const wire::Lease& lease, std::string_view name_space,
                             std::string_view name) {
  const wire::Metadata& metadata = lease.metadata();
  if ((!lease.kind().empty() && lease.kind() != "Lease") ||
      (!lease.api_version().empty() && lease.api_version() != kApiVersion)) {
    return Failure(400, fmt::format("the object must be a Lease of {}", kApiVersion));
  }
  if (!metadata.namespace_().empty() && metadata.namespace_() != name_space) {
    return Failure(400, "the namespace of the object differs from the one in the URL");
  }
  if (!name.empty() && metadata.name() != name) {
    return Failure(400, "the name of the object differs from the one in the URL");
  }
  if (name.empty() && !metadata.resource_version().empty()) {
    return Failure(400, "an object that is to be created must not have a resourceVersion");
  }
  return std::nullopt;
}

// Moves the fields that the core knows out of the lease, and encodes the others.
core::LeaseContent TakeContent(wire::Lease& lease) {
  wire::LeaseSpec& spec = *lease.mutable_spec();
  wire::Metadata& metadata = *lease.mutable_metadata();
  core::LeaseContent content{spec.holder_identity(),
                             static_cast<std::uint32_t>(spec.lease_transitions())};
  // Neither keys nor values can contain the two separators.
  for (const auto& [key, value] : Labels(metadata.labels().begin(), metadata.labels().end())) {
    content.labels += fmt::format("{}={},", key, value);
  }
  // So a Lease that has run out has no holderIdentity. The official Java elector would take an
  // empty one for a new holder, and wait for another whole duration.
  if (!content.holder.empty()) {
    spec.clear_holder_identity();
  }
  wire::Lease stored;
  *stored.mutable_spec() = std::move(spec);
  stored.mutable_metadata()->mutable_owner_references()->Swap(metadata.mutable_owner_references());
  metadata.mutable_annotations()->erase(kTokenAnnotation);
  stored.mutable_metadata()->mutable_annotations()->swap(*metadata.mutable_annotations());
  content.document = stored.SerializeAsString();
  return content;
}

CommandOrFailure MakeWrite(wire::Lease& lease, std::string_view name_space, std::string_view name) {
  if (MaybeFailure failure = CheckAgainstUrl(lease, name_space, name)) {
    return std::move(*failure);
  }
  const wire::Metadata& metadata = lease.metadata();
  if (const std::vector<FieldError> errors = FindFieldErrors(lease); !errors.empty()) {
    return InvalidLease(metadata.name(), errors);
  }
  core::WriteLease write{.resource = metadata.name(),
                         .create = name.empty(),
                         .ttl = Seconds(lease.spec().lease_duration_seconds())};
  if (!write.create) {
    write.expected = ReadPreconditions(metadata.resource_version(), metadata.uid());
  }
  write.content = TakeContent(lease);
  if (write.content.labels.size() + write.content.document.size() > core::kLeaseTextBytesMax) {
    return InvalidLease(
        write.resource,
        {{"metadata.annotations",
          fmt::format("labels, annotations and owner references may have {} bytes together",
                      core::kLeaseTextBytesMax),
          "FieldValueTooLong"}});
  }
  if (const Status valid = core::Check(write); !valid.ok()) {
    const Error& error = valid.error();
    return InvalidLease(write.resource, {{error.field, error.message + " (" + error.limit + ")"}});
  }
  return core::CommandBody(std::move(write));
}

}  // namespace

CommandOrFailure ReadWrite(const http::HttpRequest& request, std::string_view name_space,
                           std::string_view name) {
  wire::Lease lease;
  wire::Envelope envelope;
  if (MaybeFailure failure = DecodeBody(request, lease, envelope)) {
    return std::move(*failure);
  }
  if (envelope.has_type()) {
    lease.set_kind(envelope.type().kind());
    lease.set_api_version(envelope.type().api_version());
  }
  return MakeWrite(lease, name_space, name);
}

CommandOrFailure ReadUpdate(const std::string& json, std::string_view name_space,
                            std::string_view name) {
  wire::Lease lease;
  if (MaybeFailure failure = DecodeJson(json, lease)) {
    return std::move(*failure);
  }
  return MakeWrite(lease, name_space, name);
}

CommandOrFailure ReadDeletion(const http::HttpRequest& request, std::string_view name) {
  wire::DeleteOptions options;
  wire::Envelope envelope;
  if (MaybeFailure failure =
          request.body.empty() ? std::nullopt : DecodeBody(request, options, envelope)) {
    return std::move(*failure);
  }
  if (!options.dry_run().empty()) {
    return Failure(400, "Holdfast does not support dryRun");
  }
  const wire::DeleteOptions::Preconditions& given = options.preconditions();
  core::DeleteLease deletion{std::string(name),
                             ReadPreconditions(given.resource_version(), given.uid())};
  if (!given.resource_version().empty() && deletion.expected.version == 0) {
    deletion.expected.version = UINT64_MAX;  // The core would take 0 for no condition.
  }
  return core::CommandBody(std::move(deletion));
}

std::string MediaTypeOf(const http::HttpRequest& request) {
  std::string_view field = request.Field("content-type");
  return Lower(Trim(CutAt(field, ';')));
}

Labels DecodeLabels(std::string_view text) {
  Labels labels;
  while (!text.empty()) {
    std::string_view label = CutAt(text, ',');
    const std::string_view key = CutAt(label, '=');
    labels.emplace(key, label);
  }
  return labels;
}

std::string UidText(const Id128& uid) {
  std::string text = ToHex(uid);
  for (const std::size_t at : {8U, 13U, 18U, 23U}) {
    text.insert(at, 1, '-');
  }
  return text;
}

}  // namespace holdfast::kubernetes
