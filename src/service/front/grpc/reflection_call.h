// The standard reflection service of gRPC. It needs no identity, because the descriptors are the
// same in every copy of the program.
#pragma once

#include "service/front/grpc/grpc_call.h"
#include "service/front/grpc/raw_call.h"

namespace holdfast::grpc_front {

// `services` must outlive the call.
void StartReflectionCall(const ServiceNames& services, front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
