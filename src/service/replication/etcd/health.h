// Interprets what a member of etcd says about itself.
#pragma once

#include <cstddef>

#include "service/replication/etcd/client.h"

namespace etcdserverpb {
class StatusResponse;
}
namespace grpc {
class Status;
}

namespace holdfast::etcd {

// `endpoint` is an index into the endpoints of `options`. `response` counts only if `status` is OK.
wire::EndpointHealth HealthOf(const ClientOptions& options, std::size_t endpoint,
                              const grpc::Status& status,
                              const etcdserverpb::StatusResponse& response);

}  // namespace holdfast::etcd
