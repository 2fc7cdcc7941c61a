// The standard health service of gRPC, which is answered without the engine. Like /readyz, it
// reports SERVING when this server would accept a write.
#pragma once

#include "service/front/grpc/grpc_call.h"
#include "service/front/grpc/raw_call.h"

namespace holdfast::grpc_front {

// `services` must outlive the call.
void StartHealthCheck(const ServiceNames& services, front::Loop& loop, StreamPtr stream);
void StartHealthWatch(const ServiceNames& services, front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
