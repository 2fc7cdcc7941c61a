if(NOT HOLDFAST_CLIENT_ONLY)
  set(server_protos grpc/health/v1/health.proto holdfast/v1/stream.proto
                    holdfast/internal/v1/peer.proto holdfast/internal/v1/relay.proto)
endif()
holdfast_proto_module(proto
  ROOT "${PROJECT_SOURCE_DIR}/proto"
  PROTOS holdfast/v1/admin.proto holdfast/v1/agent.proto holdfast/v1/central_quota.proto
         holdfast/v1/elections.proto holdfast/v1/gossip.proto holdfast/v1/inspection.proto holdfast/v1/locks.proto
         holdfast/v1/quota.proto holdfast/v1/regions.proto holdfast/v1/sessions.proto holdfast/v1/types.proto
         holdfast/v1/identities.proto ${server_protos})

holdfast_grpc_stubs(server_stubs OF proto
  SERVICES holdfast/internal/v1/peer.proto holdfast/internal/v1/relay.proto)
holdfast_grpc_stubs(bench_stubs OF proto
  SERVICES holdfast/v1/admin.proto holdfast/v1/locks.proto holdfast/v1/stream.proto)
holdfast_grpc_stubs(test_stubs OF proto
  SERVICES grpc/health/v1/health.proto holdfast/v1/elections.proto holdfast/v1/sessions.proto)
holdfast_grpc_stubs(quota_stubs OF proto SERVICES holdfast/v1/quota.proto)
