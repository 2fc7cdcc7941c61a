#include "service/replication/etcd/convert.h"

#include <algorithm>
#include <array>
#include <utility>

#include <grpcpp/support/status.h>

#include "etcdserverpb/rpc.pb.h"

namespace holdfast::etcd {
namespace {

void Fill(const wire::Operation& operation, etcdserverpb::RequestOp& out) {
  if (const auto* put = std::get_if<wire::Put>(&operation); put != nullptr) {
    out.mutable_request_put()->set_key(put->key);
    out.mutable_request_put()->set_value(put->value);
  } else if (const auto* get = std::get_if<wire::Get>(&operation); get != nullptr) {
    etcdserverpb::RangeRequest& range = *out.mutable_request_range();
    range.set_key(get->key);
    range.set_range_end(get->end);
    range.set_limit(get->limit);
    range.set_keys_only(get->keys_only);
    range.set_revision(get->revision);
  } else {
    const auto& removed = std::get<wire::Delete>(operation);
    out.mutable_request_delete_range()->set_key(removed.key);
    out.mutable_request_delete_range()->set_range_end(removed.end);
  }
}

wire::KeyValue PairOf(etcdserverpb::KeyValue& pair) {
  return {std::move(*pair.mutable_key()), std::move(*pair.mutable_value()), pair.create_revision(),
          pair.mod_revision()};
}

ErrorCode CodeOf(grpc::StatusCode code) {
  if (code == grpc::StatusCode::UNAUTHENTICATED) {
    return ErrorCode::kUnauthenticated;
  }
  if (code == grpc::StatusCode::PERMISSION_DENIED) {
    return ErrorCode::kPermissionDenied;
  }
  return code == grpc::StatusCode::DEADLINE_EXCEEDED ? ErrorCode::kDeadlineExceeded
                                                     : ErrorCode::kUnavailable;
}

bool RefusedBeforeProposal(const grpc::Status& status) {
  constexpr std::array kRefusals{
      grpc::StatusCode::INVALID_ARGUMENT, grpc::StatusCode::PERMISSION_DENIED,
      grpc::StatusCode::UNAUTHENTICATED,  grpc::StatusCode::FAILED_PRECONDITION,
      grpc::StatusCode::OUT_OF_RANGE,     grpc::StatusCode::UNIMPLEMENTED,
  };
  if (status.error_code() == grpc::StatusCode::RESOURCE_EXHAUSTED) {
    return !StatusSays(status, "database space exceeded");
  }
  return std::find(kRefusals.begin(), kRefusals.end(), status.error_code()) != kRefusals.end();
}

}  // namespace

etcdserverpb::TxnRequest RequestOf(const wire::Txn& txn) {
  etcdserverpb::TxnRequest request;
  for (const wire::Guard& guard : txn.guards) {
    etcdserverpb::Compare& compare = *request.add_compare();
    compare.set_result(etcdserverpb::Compare::EQUAL);
    compare.set_key(guard.key);
    if (guard.of == wire::Guard::Of::kCreatedAfter) {
      compare.set_result(etcdserverpb::Compare::GREATER);
    } else if (guard.of == wire::Guard::Of::kAllCreatedBefore) {
      compare.set_result(etcdserverpb::Compare::LESS);
      compare.set_range_end(wire::PrefixEnd(guard.key));
    }
    if (guard.of != wire::Guard::Of::kModified) {
      compare.set_target(etcdserverpb::Compare::CREATE);
      compare.set_create_revision(guard.revision);
    } else {
      compare.set_target(etcdserverpb::Compare::MOD);
      compare.set_mod_revision(guard.revision);
    }
  }
  for (const wire::Operation& operation : txn.then) {
    Fill(operation, *request.add_success());
  }
  for (const wire::Operation& operation : txn.otherwise) {
    Fill(operation, *request.add_failure());
  }
  return request;
}

wire::TxnResult ResultOf(etcdserverpb::TxnResponse&& response) {
  wire::TxnResult result;
  result.cluster_id = response.header().cluster_id();
  result.revision = response.header().revision();
  result.succeeded = response.succeeded();
  for (etcdserverpb::ResponseOp& operation : *response.mutable_responses()) {
    std::vector<wire::KeyValue>& pairs = result.gets.emplace_back();
    if (operation.has_response_range()) {
      for (etcdserverpb::KeyValue& pair : *operation.mutable_response_range()->mutable_kvs()) {
        pairs.push_back(PairOf(pair));
      }
    }
  }
  return result;
}

wire::WatchChanges ChangesOf(etcdserverpb::WatchResponse&& response) {
  wire::WatchChanges changes;
  changes.cluster_id = response.header().cluster_id();
  changes.revision = response.header().revision();
  for (etcdserverpb::Event& event : *response.mutable_events()) {
    changes.changes.push_back(
        {event.type() == etcdserverpb::Event::DELETE, PairOf(*event.mutable_kv())});
  }
  return changes;
}

bool StatusSays(const grpc::Status& status, const char* text) {
  return status.error_message().find(text) != std::string::npos;
}

std::string InWords(const grpc::Status& status, bool tls, bool certificate) {
  std::string text = status.error_message();
  if (StatusSays(status, "permission denied")) {
    text += " (grant the etcd user read and write access to the prefix)";
  } else if (StatusSays(status, "user name is empty")) {
    text += " (etcd requires a login: set etcd.user and etcd.password_file)";
  } else if (StatusSays(status, "certificate verify failed") ||
             StatusSays(status, "CERTIFICATE_VERIFY_FAILED")) {
    text += " (etcd's certificate is not signed by etcd.ca, or has expired)";
  } else if (StatusSays(status, "Peer name") || StatusSays(status, "Hostname Verification")) {
    text += " (etcd's certificate does not match the host in etcd.endpoints)";
  } else if (StatusSays(status, "WRONG_VERSION_NUMBER") ||
             StatusSays(status, "wrong version number")) {
    text += " (this etcd endpoint does not use TLS: remove etcd.ca)";
  } else if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
             (StatusSays(status, "ocket closed") || StatusSays(status, "onnection reset") ||
              StatusSays(status, "andshake") || StatusSays(status, "ndpoint read failed"))) {
    text += !tls          ? " (etcd may require TLS: set etcd.ca)"
            : certificate ? " (etcd has stopped, or has rejected the certificate in etcd.cert)"
                          : " (etcd may require a client certificate: set etcd.cert and etcd.key)";
  }
  return text;
}

wire::Failure FailureOf(const grpc::Status& status, bool tls, bool certificate) {
  if (status.error_code() == grpc::StatusCode::DATA_LOSS) {
    return {wire::Certainty::kFatal,
            Error{ErrorCode::kCorrupt,
                  "etcd reports data corruption: " + status.error_message(),
                  {},
                  {}}};
  }
  if (StatusSays(status, "required revision has been compacted")) {
    return {wire::Certainty::kCompacted,
            Error{ErrorCode::kNotFound, "etcd: " + status.error_message(), {}, {}}};
  }
  // A request that exceeds the limit by more than 512 KiB is rejected by etcd's gRPC server.
  if (StatusSays(status, "request is too large") ||
      StatusSays(status, "received message larger than max")) {
    return {wire::Certainty::kTooLarge,
            Error{ErrorCode::kUnavailable,
                  "etcd: " + status.error_message() +
                      " (its --max-request-bytes is below the default of 1.5 MiB)",
                  {},
                  {}}};
  }
  return {RefusedBeforeProposal(status) ? wire::Certainty::kNothingDone : wire::Certainty::kUnknown,
          Error{CodeOf(status.error_code()), "etcd: " + InWords(status, tls, certificate), {}, {}}};
}

}  // namespace holdfast::etcd
