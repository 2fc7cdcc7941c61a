// A gRPC channel with one TCP connection of its own, and how to wait for it.
#pragma once

#include <memory>
#include <string>

#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "tools/load/recorder.h"

namespace grpc {
class Channel;
}

namespace holdfast::bench {

// Starts to connect at once. `number` makes the channel's arguments, and so its connection,
// distinct. It uses TLS if `files` has a CA.
std::shared_ptr<grpc::Channel> MakeChannel(const std::string& endpoint, int number,
                                           const tls::TlsFiles& files = {});

// Blocks; kUnavailable, with the endpoint, after the deadline.
Status WaitConnected(grpc::Channel& channel, const std::string& endpoint, LoadTime deadline);

}  // namespace holdfast::bench
