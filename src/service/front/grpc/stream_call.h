// Operations.Stream: one call per client that carries everything it asks.
//
// Flow: each frame's operations go to the engine with the turn; all results that a turn brings go
// out in one frame (cut at about 1 MiB), unless the client lags behind. Bounds: operations that
// are answered at once and results that the client has not taken count against one limit, and
// reading stops at it, so that a client that does not read its results is no longer read either.
// Acquires that wait have a limit of their own and are refused beyond it, since stopping to read
// for them would also stop the renewals behind them.
#pragma once

#include "service/front/grpc/grpc_call.h"

namespace holdfast::grpc_front {

inline constexpr int kFrameOperationsMax = 1024;
inline constexpr std::size_t kStreamPromptMax = 4096;
inline constexpr std::size_t kStreamWaitsMax = 16'384;

void StartStreamCall(front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
