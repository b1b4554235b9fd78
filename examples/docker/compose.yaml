# Four parties. docs/deployment.md says how to use it.
x-party: &party
  image: ecdsa-mpc
  # `docker build` has made it: a registry may have another one of that name.
  pull_policy: never
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  environment:
    ECDSA_MPC_PASSPHRASE_FILE: /run/secrets/passphrase
  # Secrets are in its memory: no core dump, no swap.
  ulimits: { core: 0 }
  mem_limit: 1g
  memswap_limit: 1g
  # A party that is missing stops the others.
  restart: unless-stopped
  # Longer than stopTimeout of its settings, and 5 s more.
  stop_grace_period: 40s

services:
  alice:
    <<: *party
    command: serve --self alice
    healthcheck: { test: ecdsa-mpc status --self alice }
    volumes: ['./alice:/var/lib/ecdsa-mpc']
    secrets: [{ source: alice, target: passphrase }]
  bob:
    <<: *party
    command: serve --self bob
    healthcheck: { test: ecdsa-mpc status --self bob }
    volumes: ['./bob:/var/lib/ecdsa-mpc']
    secrets: [{ source: bob, target: passphrase }]
  charlie:
    <<: *party
    command: serve --self charlie
    healthcheck: { test: ecdsa-mpc status --self charlie }
    volumes: ['./charlie:/var/lib/ecdsa-mpc']
    secrets: [{ source: charlie, target: passphrase }]
  dave:
    <<: *party
    command: serve --self dave
    healthcheck: { test: ecdsa-mpc status --self dave }
    volumes: ['./dave:/var/lib/ecdsa-mpc']
    secrets: [{ source: dave, target: passphrase }]

secrets:
  alice: { file: ./secrets/alice }
  bob: { file: ./secrets/bob }
  charlie: { file: ./secrets/charlie }
  dave: { file: ./secrets/dave }
