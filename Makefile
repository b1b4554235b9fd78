# Every target does the set-up that it needs: install, build, certificates. `make help` lists them.
# Works with GNU make 3.81 (macOS) and later.

CONFIG ?= cluster.json

# Taken literally, whatever characters they hold, and handed to the recipes in the environment.
override CONFIG := $(value CONFIG)
ifdef MESSAGE
override MESSAGE := $(value MESSAGE)
endif
ifdef POLICY
override POLICY := $(value POLICY)
endif
export CONFIG MESSAGE POLICY

# Cases of each test of `make fuzz`.
FUZZ_RUNS := 10000

# Histories that `make simulate` and `make forge` try, and the first of them.
SEEDS := 100000
FROM := 1

PROGRAM := node scripts/ecdsa-mpc.js
OPTIONS = --config="$$CONFIG" $${MESSAGE:+--message="$$MESSAGE"} $${POLICY:+--policy="$$POLICY"} $(ARGS)
# Several terminals may start at once: one sets up, the others wait for it.
ALONE := node scripts/alone.js

.DEFAULT_GOAL := help
.PHONY: help demo trial wallet test test-slow fuzz simulate simulate-product forge mutate mutate-sample torture timing check bench bench-against reference package certs build clean

help:
	@echo 'make demo          run all parties of CONFIG on this machine, in one terminal'
	@echo 'make trial         run three daemons and a local chain, and approve a payment in your browser'
	@echo 'make wallet        run the example of the library: one share in your browser, and one on a server'
	@echo 'make run-alice     run one party; likewise run-bob, run-charlie, run-dave'
	@echo 'make certs         make the certificates of CONFIG that are missing'
	@echo 'make test          run the quick tests, which need only Node.js, npm and make'
	@echo 'make test-slow     run the slow tests; .ci/run installs the programs that they need'
	@echo 'make fuzz          try 10,000 faulty inputs on everything that reads what others wrote'
	@echo 'make simulate      try 100,000 histories of daemons with faults of every kind; SEEDS=1000 for fewer'
	@echo 'make simulate-product  try 5,000 histories of all features together; SEEDS=200 for fewer, SEED=2 to shrink one'
	@echo 'make forge         try 10,000 histories in which one party forges messages; SEEDS=1000 for fewer'
	@echo 'make mutate        take out each check on keys in turn: a test must fail; ARGS=presign for some'
	@echo 'make mutate-sample try 200 generated mutants of one AREA, by default keys; SEED=2 SIZE=50 for others'
	@echo 'make torture       run the long form of all tests: every fault, cheat and installation; two hours or more'
	@echo 'make timing        measure whether the time of an answer depends on a secret, for some minutes'
	@echo 'make check         check types, style and format'
	@echo 'make bench         run all benchmarks, for an hour or so; docs/performance.md has ARGS for single ones'
	@echo 'make bench-against REF=COMMIT  measure this version against an earlier one'
	@echo 'make reference     write the tables of docs/reference/cli.md anew'
	@echo 'make package       write ecdsa-mpc-VERSION.tgz, to be installed on machines without network'
	@echo 'make build         install and compile, without checking types'
	@echo 'make clean         delete what was built; keys, certificates and backups stay'
	@echo
	@echo 'with CONFIG=cluster.json MESSAGE="Hello, MPC World!" ARGS="--receiver all"; SAVE_BACKUP=1 saves backups'
	@echo 'for 2 of 3, add POLICY='\''{"threshold":2,"of":["alice","bob","charlie"]}'\'

# These targets check the types anyway, and one pass costs less than two.
check test-slow torture: BUILD_FLAGS := --check

build:
	@$(ALONE) node scripts/build.js $(BUILD_FLAGS)

certs: build
	@$(ALONE) $(PROGRAM) certs --config="$$CONFIG"

# A party needs its own certificate and that of the CA. Only where there is no CA yet, all are made.
demo: build
	@$(ALONE) $(PROGRAM) certs --if-none --config="$$CONFIG" >&2
	@exec $(PROGRAM) demo $(OPTIONS)

# The trial also runs without anvil, and then says how to get it.
trial: build
	@command -v anvil >/dev/null || $(ALONE) sh scripts/anvil/install.sh || true
	@PATH="$$PATH:$$PWD/scripts/anvil/node_modules/.bin" exec $(PROGRAM) dev --people

wallet: build
	@command -v anvil >/dev/null || $(ALONE) sh scripts/anvil/install.sh
	@$(ALONE) sh scripts/wallet.sh
	@PATH="$$PATH:$$PWD/scripts/anvil/node_modules/.bin" exec npm start --silent --prefix examples/wallet

run-%: build
	@$(ALONE) $(PROGRAM) certs --if-none --config="$$CONFIG" >&2
	@exec $(PROGRAM) --self='$*' $(OPTIONS)

test: build
	@npm test --silent

test-slow: build
	@node_modules/.bin/tsc -b test
	@exec node scripts/test.js --slow

fuzz: build
	@node_modules/.bin/tsc -b test
	@FUZZ_RUNS='$(FUZZ_RUNS)' TEST_MINUTES=$${TEST_MINUTES:-120} exec node scripts/test.js fuzz/

simulate: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/simulation/simulate.js --seeds='$(SEEDS)' --from='$(FROM)'

simulate-product: SEEDS := 5000
simulate-product: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/simulation/product/main.js $(if $(SEED),--seed='$(SEED)',--seeds='$(SEEDS)' --from='$(FROM)') $(ARGS)

forge: SEEDS := 10000
forge: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/simulation/simulate.js --forging --seeds='$(SEEDS)' --from='$(FROM)'

mutate: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/mutation/main.js $(ARGS)

mutate-sample: AREA := keys
mutate-sample: SEED := 1
mutate-sample: SIZE := 200
mutate-sample: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/mutation/generated/main.js --area='$(AREA)' --seed='$(SEED)' --size='$(SIZE)' $(ARGS)

torture: build
	@node_modules/.bin/tsc -b test
	@TORTURE=1 TEST_MINUTES=$${TEST_MINUTES:-120} exec node scripts/test.js

timing: build
	@node_modules/.bin/tsc -b test
	@exec node dist/test/timing/main.js $(ARGS)

check: build
	@npm run --silent check

bench: build
	@node_modules/.bin/tsc -b scripts/bench
	@exec node dist/bench/main.js $(ARGS)

# REF is taken literally, as CONFIG is.
ifdef REF
override REF := $(value REF)
endif
export REF

bench-against: build
	@node_modules/.bin/tsc -b scripts/bench
	@exec node dist/bench/against.js "$$REF" $(ARGS)

reference: build
	@node scripts/reference.js

# Built anew: files whose source was deleted must not get in.
package:
	@$(ALONE) rm -rf dist
	@$(ALONE) node scripts/build.js
	@node scripts/package.js

# certs/ stays. Its keys cannot be built again, and a state folder that needs them may be anywhere.
clean:
	rm -rf dist coverage
	rm -f ecdsa-mpc-*.tgz
