# Which pools pay for the descriptors that envoy.yaml makes. For `holdfast agent --rules`; docs/guides/envoy.md
# explains each key. This makes the pools:
#
#   holdfast quota create everybody --rate 60000/min --burst 2000 --regions eu
#   holdfast quota create tenants/acme --rate 30000/min --burst 6000 --regions eu
domain: edge
descriptors:
  # Every request.
  - key: generic_key
    value: request
    pool: everybody

  # The quota that a tenant bought: a pool for each. Without a pool a tenant gets nothing.
  - key: tenant
    pool: tenants/{tenant}
    descriptors:
      # An export costs its tenant 50 requests.
      - key: generic_key
        value: export
        pool: tenants/{tenant}
        cost: 50
