# Four parties. docs/deploy/services.md says how to use this file.
# Here each party's address is its service's name. A container that other machines reach through a published port
# does not have that address, and needs "listen": "0.0.0.0:8001" in state/NAME/settings.json.
x-party: &party
  image: ecdsa-mpc
  # The image comes from `docker build`: a registry may have another image of that name.
  pull_policy: never
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  environment:
    ECDSA_MPC_PASSPHRASE_FILE: /run/secrets/passphrase
  # The daemon's memory holds secrets: no core dump, no swap.
  ulimits: { core: 0 }
  mem_limit: 1g
  memswap_limit: 1g
  # A party that is missing stops the others.
  restart: unless-stopped
  # The period is longer than the daemon's stopTimeout plus 5 s.
  stop_grace_period: 40s

services:
  alice:
    <<: *party
    command: serve --self alice
    # For peers and approvers on other machines, after `init --listen 0.0.0.0:8001`:
    # ports: ['8001:8001', '9443:9443']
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
