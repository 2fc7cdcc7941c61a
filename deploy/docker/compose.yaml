# Load the image of the release first (docs/operating/containers.md), and then run:
#   docker compose -f deploy/docker/compose.yaml up
services:
  holdfast:
    image: holdfast:0.4.0
    # Inside of the container the server must listen to all addresses; `ports` lets only this machine
    # in. For others set up TLS and identities, and drop --insecure.
    command:
      - --config=/etc/holdfast/holdfast.toml
      - --listen=0.0.0.0:7420
      - --resp=0.0.0.0:7421
      - --http=0.0.0.0:7422
      - --insecure
    ports:
      - 127.0.0.1:7420:7420
      - 127.0.0.1:7421:7421
      - 127.0.0.1:7422:7422
    volumes:
      - data:/var/lib/holdfast
    healthcheck:
      test: [CMD, holdfast, status, --timeout, 2s]
      interval: 5s
      timeout: 3s
      start_period: 30s
    # stop_timeout of the server (5s) and some room for the last append.
    stop_grace_period: 30s
    restart: unless-stopped
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 131072

volumes:
  data:
