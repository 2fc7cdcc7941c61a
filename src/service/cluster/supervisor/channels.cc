#include "service/cluster/supervisor/channels.h"

#include <chrono>
#include <utility>

#include <google/protobuf/message_lite.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/replication/etcd/channel.h"
#include "service/replication/etcd/convert.h"

namespace holdfast::cluster {
namespace {

// gRPC's own messages name the symptom, and change with each attempt.
std::string ExplainFailure(const std::string& address, const grpc::Status& status) {
  const auto says = [&status](const char* text) { return etcd::StatusSays(status, text); };
  if (says("DNS resolution failed") || says("resolving")) {
    return "the host name of " + address + " cannot be resolved; check its spelling";
  }
  if (says("Connection refused")) {
    return "nothing listens on " + address + "; check that Holdfast runs there";
  }
  if (says("Peer name") || says("Hostname Verification")) {
    return address + " has the certificate of another machine; check which folder was copied there";
  }
  if (says("CERTIFICATE_VERIFY_FAILED") || says("certificate verify failed")) {
    return "the certificate of " + address +
           " is from another cluster, is from before or after a replacement of the CAs, or has "
           "expired, or one of the clocks is wrong; for an expired one, repeat `holdfast cluster "
           "init`, and install the machine's folder";
  }
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    return address + " does not respond in time";
  }
  return address + ": " + status.error_message();
}

}  // namespace

Channels::Channels(const tls::TlsFiles& files, std::stop_token stop, bool wide_area)
    : credentials_(files.ca.empty() ? grpc::InsecureChannelCredentials()
                                    : tls::MakeChannelCredentials(files)),
      stop_(std::move(stop)),
      wide_area_(wide_area) {}

std::shared_ptr<grpc::Channel> Channels::ChannelTo(const std::string& address) {
  const std::lock_guard lock(mutex_);
  std::shared_ptr<grpc::Channel>& channel = channels_[address];
  if (channel == nullptr) {
    channel = etcd::CreateEtcdChannel(address, credentials_, wide_area_);
  }
  return channel;
}

Status Channels::Call(const std::string& address, const char* method,
                      const google::protobuf::MessageLite& request,
                      google::protobuf::MessageLite& response, Duration timeout) {
  using google::protobuf::MessageLite;
  // A linearizable read at a member that does not lead takes up to four round trips.
  timeout += wide_area_ ? Seconds(1) : Duration::zero();
  const std::shared_ptr<grpc::Channel> channel = ChannelTo(address);
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() +
                       std::chrono::duration_cast<std::chrono::system_clock::duration>(timeout));
  const std::stop_callback cancel(stop_, [&context] { context.TryCancel(); });
  grpc::TemplatedGenericStub<MessageLite, MessageLite> stub(channel);
  const std::string path = method;
  const auto call = stub.PrepareUnaryCall(&context, path, request, &queue);
  grpc::Status status;
  void* tag = &status;
  bool ok = false;
  call->StartCall();
  call->Finish(&response, &status, tag);
  HF_CHECK(queue.Next(&tag, &ok), "a call ends by its deadline");
  if (status.ok()) {
    return {};
  }
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
      channel->GetState(false) == GRPC_CHANNEL_TRANSIENT_FAILURE) {
    // A failed channel backs off, and repeats its last error meanwhile. The callers set their own
    // pace, and must see at once when a machine is back.
    const std::lock_guard lock(mutex_);
    channels_.erase(address);
  }
  const ErrorCode code =
      status.error_code() == grpc::StatusCode::INVALID_ARGUMENT    ? ErrorCode::kInvalidArgument
      : status.error_code() == grpc::StatusCode::PERMISSION_DENIED ? ErrorCode::kPermissionDenied
      : status.error_code() == grpc::StatusCode::UNIMPLEMENTED     ? ErrorCode::kUnsupported
                                                                   : ErrorCode::kUnavailable;
  return MakeError(code, ExplainFailure(address, status));
}

}  // namespace holdfast::cluster
