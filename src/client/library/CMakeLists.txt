holdfast_module(client
  SOURCES call.cc candidate.cc channel_pool.cc lost_place.cc client.cc connect.cc decode.cc decode_quota.cc encode.cc release_quota_leases.cc
          failure.cc follow_stream.cc held_lease.cc hold.cc hold_set.cc lease_deadline.cc lease_keeper.cc
          quota_messages.cc quota_leases.cc lock_flow.cc names.cc observe.cc offer_listener.cc process_agent.cc
          quota.cc renewal.cc retry.cc runner.cc session.cc session_flow.cc decision_counter.cc redis_master.cc
          redis_wire.cc redlock.cc redlock_flow.cc tls_credentials.cc transport.cc watermark.cc wire_members.cc
          wire_central.cc wire_inspection.cc wire_recovery.cc wire_regions.cc job_run.cc run_call.cc run_once.cc
          sharing.cc wire_holders.cc central_pools.cc outage_detector.cc take.cc take_result.cc download_backup.cc
          identities.cc stream_deadline.cc warning_tally.cc
  DEPS base bucket proto
  LIBS OpenSSL::Crypto
  TESTS call_test.cc deadline_test.cc lease_keeper_test.cc quota_messages_test.cc lock_flow_test.cc
        observe_test.cc redlock_test.cc session_flow_test.cc decision_counter_test.cc wire_central_test.cc
        wire_test.cc sharing_test.cc run_call_test.cc outage_detector_test.cc warning_tally_test.cc
        stream_deadline_test.cc)

holdfast_test(holdfast_client_shell_test
  SOURCES channel_pool_test.cc client_test.cc
  DEPS bench_stubs client test_stubs
  LABELS unit threaded)
