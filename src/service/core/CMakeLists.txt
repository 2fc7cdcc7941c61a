holdfast_module(core
  SOURCES checks.cc event.cc facts.cc grace.cc machine.cc machine_snapshot.cc one_of.cc slot_index.cc terms.cc
          validate.cc
          central/bucket_table.cc central/central_pools.cc central/central_quota.cc central/limit_meter.cc
          central/central_pool.cc central/limit_spec.cc central/messages.cc central/planned_key.cc
          central/mistakes.cc central/key_account.cc central/open_period.cc central/period_ledger.cc
          central/period_upgrade.cc central/forgotten_keys.cc
          central/pool_reader.cc central/take_group.cc central/window_calendar.cc central/window_history.cc
          domains/domains.cc domains/messages.cc domains/run_copies.cc inspection/inspection.cc inspection/messages.cc
          inspection/case_folding.cc inspection/text_filter.cc
          inspection/search_scope.cc keys/keys.cc keys/messages.cc locks/acquire.cc locks/as_keys.cc
          locks/changes.cc locks/hand_over.cc locks/holds.cc locks/holds_snapshot.cc locks/resources.cc
          locks/shared_holds.cc locks/wait_queues.cc locks/messages.cc locks/process.cc locks/reads.cc
          kubernetes/lease_changes.cc kubernetes/lease_objects.cc kubernetes/messages.cc kubernetes/recent_holders.cc
          locks/domain_support.cc locks/for_kubernetes.cc locks/name_order.cc locks/prefetch.cc locks/snapshot.cc
          locks/locks_image.cc requests/record_runs.cc
          log/messages.cc namespaces/messages.cc namespaces/namespaces.cc namespaces/policy.cc quota/agents.cc
          quota/acknowledge_offer.cc
          quota/messages.cc quota/quota.cc quota/snapshot.cc recovery/messages.cc recovery/promises.cc
          recovery/decision.cc recovery/state_facts.cc recovery/token_floor.cc
          recovery/recovery.cc requests/packed_records.cc requests/requests.cc requests/snapshot.cc
          identities/identities.cc identities/messages.cc
          runs/messages.cc runs/runs.cc sessions/messages.cc sessions/sessions.cc
  DEPS base
  LIBS absl::btree absl::flat_hash_map absl::flat_hash_set
  TESTS central/central_quota_test.cc central/key_plans_test.cc central/periods_test.cc
        central/quota_share_test.cc
        identities/identities_test.cc inspection/inspection_test.cc locks/shared_holds_test.cc
        domains/run_copies_test.cc
        domains/domains_test.cc grace_test.cc hash_test.cc machine_test.cc quota/quota_test.cc
        recovery/decision_test.cc recovery/token_floor_test.cc
        recovery/recovery_test.cc representation_test.cc requests_test.cc slab_test.cc slot_index_test.cc
        runs/runs_test.cc snapshot_test.cc timers_test.cc validate_test.cc)
