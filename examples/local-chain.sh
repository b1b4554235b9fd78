#!/bin/bash
# Sets up a local anvil for docs/integrations/treasury.md: examples/local-chain.sh NODE_URL TREASURY_ADDRESS
# The script installs the contracts that Uniswap and Safe publish into the current folder, and deploys them from anvil's first
# account. It prints their addresses as variables of the shell. It needs npm and Foundry's cast.
set -euo pipefail
export ETH_RPC_URL=$1
treasury=$2
none=0x0000000000000000000000000000000000000000
first=0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266

npm install --prefix . --ignore-scripts --legacy-peer-deps --no-audit --no-fund --silent \
  @uniswap/v2-core@1.0.0 @uniswap/v2-periphery@1.1.0-beta.0 @safe-global/safe-contracts@1.4.1 >&2
safe=@safe-global/safe-contracts/build/artifacts/contracts

# A node that has just been started may not listen yet.
for _ in $(seq 30); do cast chain-id >/dev/null 2>&1 && break; sleep 1; done

send() { cast send --unlocked --from $first --async "$@"; }
# deploy FILE [CONSTRUCTOR ARGUMENT...] prints the new address.
deploy() { cast receipt "$(send --create "$(node -p "require('$1').bytecode")" "${@:2}")" contractAddress; }
run() { cast receipt "$(send "$@")" status | grep -q '^\(1\|true\)' || { echo "failed: $*" >&2; exit 1; }; }

# Uniswap v2, with a pool in which 1 ETH costs 2000 DAI. Uniswap's test token stands in for DAI.
WETH=$(deploy @uniswap/v2-periphery/build/WETH9.json)
DAI=$(deploy @uniswap/v2-periphery/build/ERC20.json 'constructor(uint256)' 3000000ether)
factory=$(deploy @uniswap/v2-core/build/UniswapV2Factory.json 'constructor(address)' $none)
ROUTER=$(deploy @uniswap/v2-periphery/build/UniswapV2Router02.json 'constructor(address,address)' "$factory" "$WETH")
run "$DAI" 'approve(address,uint256)' "$ROUTER" 2000000ether
run "$ROUTER" 'addLiquidityETH(address,uint256,uint256,uint256,address,uint256)' \
  "$DAI" 2000000ether 0 0 $first 4102444800 --value 1000ether

# A Safe whose only owner is the treasury.
singleton=$(deploy $safe/Safe.sol/Safe.json)
SAFE=$(deploy $safe/proxies/SafeProxy.sol/SafeProxy.json 'constructor(address)' "$singleton")
run "$SAFE" 'setup(address[],uint256,address,bytes,address,address,uint256,address)' "[$treasury]" 1 $none 0x $none $none 0 $none
run "$DAI" 'transfer(address,uint256)' "$SAFE" 50000ether
run "$treasury" --value 100ether

printf '%s\n' "WETH=$WETH" "DAI=$DAI" "ROUTER=$ROUTER" "SAFE=$SAFE"
