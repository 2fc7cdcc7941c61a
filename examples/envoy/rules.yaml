# The limits for the descriptors that envoy.yaml produces. This is a plain configuration file of
# envoyproxy/ratelimit, which docs/guides/envoy.md explains. Use it with one of these commands:
#
#   holdfast agent --rules rules.yaml --rules-mode central   # Exact limits that all agents share.
#   holdfast agent --rules rules.yaml --rules-mode local     # Limits for each agent, without a server.
#
# Add --rules-counting ratelimit to count refused requests too, as envoyproxy/ratelimit does.
domain: edge
descriptors:
  # Each client address has its own limit.
  - key: remote_address
    rate_limit:
      unit: second
      requests_per_unit: 20

  # Each tenant has its own limit.
  - key: tenant
    rate_limit:
      unit: minute
      requests_per_unit: 600
    descriptors:
      # Exports have an additional, much lower limit.
      - key: generic_key
        value: export
        rate_limit:
          unit: day
          requests_per_unit: 2
