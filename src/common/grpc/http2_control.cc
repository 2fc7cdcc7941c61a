// Declares the private symbols of gRPC 1.51 that http2_control.h needs, and wraps one of them.
#include "common/grpc/http2_control.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <absl/status/status.h>
#include <absl/strings/cord.h>
#include <dlfcn.h>
#include <grpc/byte_buffer.h>
#include <grpc/grpc.h>
#include <grpcpp/server.h>
#include <grpcpp/server_context.h>

#include "common/base/check.h"

// NOLINTBEGIN(readability-identifier-naming)
struct grpc_chttp2_transport;
struct grpc_chttp2_stream;
[[gnu::visibility("default")]] void grpc_chttp2_cancel_stream(grpc_chttp2_transport* transport,
                                                              grpc_chttp2_stream* stream,
                                                              absl::Status error);
// NOLINTEND(readability-identifier-naming)

namespace grpc_core {
// This is the class behind a grpc_server.
class Server {
 public:
  void SendGoaways();
};
}  // namespace grpc_core

namespace holdfast::rpc {
namespace {

// gRPC keeps the HTTP/2 code of an error in the payload with this name.
constexpr const char* kHttp2ErrorProperty = "type.googleapis.com/grpc.status.int.http2_error";
constexpr const char* kHttp11RequiredCode = "13";

// The first is the message of RequireHttp1. The others are those of gRPC's check of the headers.
constexpr std::array kNotGrpcMessages = {"The path is not a gRPC method", "Bad method header",
                                         "Missing :te header", "Bad :te header"};

// The transport answers with the status 200 if the error has a gRPC status, and otherwise resets
// the stream with the error's HTTP/2 code.
absl::Status ToResetIfNotGrpc(absl::Status error) {
  std::string text(error.message());
  // A payload holds the errors that this one wraps.
  error.ForEachPayload([&text](absl::string_view /*name*/, const absl::Cord& payload) {
    text += std::string(payload);
  });
  if (std::ranges::none_of(kNotGrpcMessages, [&text](const char* known) {
        return text.find(known) != std::string::npos;
      })) {
    return error;
  }
  absl::Status reset = absl::UnknownError("the request is not a gRPC call");
  reset.SetPayload(kHttp2ErrorProperty, absl::Cord(kHttp11RequiredCode));
  return reset;
}

using CancelStream = decltype(&grpc_chttp2_cancel_stream);

CancelStream FindCancelStreamOfGrpc() {
  Dl_info own{};
  dladdr(reinterpret_cast<void*>(&grpc_chttp2_cancel_stream), &own);
  void* found = own.dli_sname != nullptr ? dlsym(RTLD_NEXT, own.dli_sname) : nullptr;
  HF_CHECK(found != nullptr, "gRPC defines the function that it has just called");
  return reinterpret_cast<CancelStream>(found);
}

}  // namespace

bool IsMethodPath(std::string_view path) {
  const std::size_t last_slash = path.rfind('/');
  return path.starts_with('/') && path.find('/', 1) == last_slash && path.find('.') < last_slash &&
         path.find('?') == std::string_view::npos;
}

void RequireHttp1(grpc::ServerContext& context) {
  grpc_call_cancel_with_status(context.c_call(), GRPC_STATUS_UNIMPLEMENTED,
                               kNotGrpcMessages.front(), nullptr);
}

// The core of gRPC may be called only inside one of its execution contexts, and has no function
// that opens one. But it destroys a byte buffer inside one, and with it the buffer's last slice.
void SendGoaway(grpc::Server& server) {
  grpc_slice slice = grpc_slice_new(server.c_server(), 1, [](void* core) {
    static_cast<grpc_core::Server*>(core)->SendGoaways();
  });
  grpc_byte_buffer* buffer = grpc_raw_byte_buffer_create(&slice, 1);
  grpc_slice_unref(slice);
  grpc_byte_buffer_destroy(buffer);
}

}  // namespace holdfast::rpc

// The dynamic linker prefers this definition to the one in gRPC's library, also for the calls that
// the library makes itself.
// NOLINTNEXTLINE(readability-identifier-naming)
void grpc_chttp2_cancel_stream(grpc_chttp2_transport* transport, grpc_chttp2_stream* stream,
                               absl::Status error) {
  static const auto original = holdfast::rpc::FindCancelStreamOfGrpc();
  original(transport, stream, holdfast::rpc::ToResetIfNotGrpc(std::move(error)));
}
