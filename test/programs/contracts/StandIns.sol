// SPDX-License-Identifier: MIT
// Small stand-ins for contracts that no maker publishes as a package. They have the functions and typed data of the originals.
pragma solidity ^0.8.27;

import {Governor} from "@openzeppelin/contracts/governance/Governor.sol";
import {GovernorCountingSimple} from "@openzeppelin/contracts/governance/extensions/GovernorCountingSimple.sol";
import {GovernorVotes, IVotes} from "@openzeppelin/contracts/governance/extensions/GovernorVotes.sol";
import {ERC1155} from "@openzeppelin/contracts/token/ERC1155/ERC1155.sol";
import {ERC20, IERC20} from "@openzeppelin/contracts/token/ERC20/ERC20.sol";
import {ERC20Votes} from "@openzeppelin/contracts/token/ERC20/extensions/ERC20Votes.sol";
import {ERC4626} from "@openzeppelin/contracts/token/ERC20/extensions/ERC4626.sol";
import {ERC3009} from "@openzeppelin/contracts/token/ERC20/extensions/draft-ERC3009.sol";
import {ERC721} from "@openzeppelin/contracts/token/ERC721/ERC721.sol";
import {ECDSA} from "@openzeppelin/contracts/utils/cryptography/ECDSA.sol";
import {EIP712} from "@openzeppelin/contracts/utils/cryptography/EIP712.sol";

contract Usdc is ERC20("USD Coin", "USDC"), EIP712("USD Coin", "2"), ERC3009 {
    function decimals() public pure override returns (uint8) { return 6; }
    function mint(address to, uint256 amount) external { _mint(to, amount); }
    mapping(address => uint256) public nonces;
    function permit(address owner, address spender, uint256 value, uint256 deadline, uint8 v, bytes32 r, bytes32 s) external {
        bytes32 kind = keccak256("Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)");
        bytes32 digest = _hashTypedDataV4(keccak256(abi.encode(kind, owner, spender, value, nonces[owner]++, deadline)));
        require(block.timestamp <= deadline && ecrecover(digest, v, r, s) == owner);
        _approve(owner, spender, value);
    }
}

contract Dai is ERC20("Dai Stablecoin", "DAI"), EIP712("Dai Stablecoin", "1") {
    mapping(address => uint256) public nonces;

    function permit(address holder, address spender, uint256 nonce, uint256 expiry, bool allowed, uint8 v, bytes32 r, bytes32 s) external {
        bytes32 typeHash = keccak256("Permit(address holder,address spender,uint256 nonce,uint256 expiry,bool allowed)");
        bytes32 digest = _hashTypedDataV4(keccak256(abi.encode(typeHash, holder, spender, nonce, expiry, allowed)));
        require(ECDSA.recover(digest, v, r, s) == holder && nonce == nonces[holder]++ && block.timestamp <= expiry);
        _approve(holder, spender, allowed ? type(uint256).max : 0);
    }
}

contract Vault is ERC4626 {
    constructor(IERC20 token) ERC20("Vault USDC", "vUSDC") ERC4626(token) {}
}

/// Lido's stETH.
contract StakingPool is ERC20("Staked Ether", "stETH") {
    function submit(address _referral) external payable returns (uint256) {
        _mint(msg.sender, msg.value);
        return msg.value;
    }
}

/// disperse.app.
contract Disperse {
    function disperseToken(IERC20 token, address[] calldata recipients, uint256[] calldata values) external {
        for (uint256 i = 0; i < recipients.length; i++) require(token.transferFrom(msg.sender, recipients[i], values[i]));
    }
}

contract Deeds is ERC721("Deeds", "DEED") {
    function mint(address to, uint256 id) external { _mint(to, id); }
}

contract Tickets is ERC1155("") {
    function mint(address to, uint256 id, uint256 count) external { _mint(to, id, count, ""); }
}

/// CoW Protocol's settlement. The caller fills the whole order.
contract Settlement is EIP712("Gnosis Protocol", "v2") {
    struct Order {
        IERC20 sellToken; IERC20 buyToken; address receiver; uint256 sellAmount; uint256 buyAmount; uint32 validTo;
        bytes32 appData; uint256 feeAmount;
    }

    function fill(Order calldata order, bytes calldata signature) external {
        bytes32 typeHash = keccak256(
            "Order(address sellToken,address buyToken,address receiver,uint256 sellAmount,uint256 buyAmount,uint32 validTo,"
            "bytes32 appData,uint256 feeAmount,string kind,bool partiallyFillable,string sellTokenBalance,string buyTokenBalance)"
        );
        bytes32 hash = keccak256(abi.encode(typeHash, order, keccak256("sell"), false, keccak256("erc20"), keccak256("erc20")));
        address owner = ECDSA.recover(_hashTypedDataV4(hash), signature);
        require(order.sellToken.transferFrom(owner, msg.sender, order.sellAmount));
        require(order.buyToken.transferFrom(msg.sender, order.receiver, order.buyAmount));
    }
}

contract Shares is ERC20("Shares", "GOV"), EIP712("Shares", "1"), ERC20Votes {
    function mint(address to, uint256 amount) external { _mint(to, amount); }
    function _update(address from, address to, uint256 value) internal override(ERC20, ERC20Votes) { super._update(from, to, value); }
}

contract Dao is Governor("DAO"), GovernorCountingSimple, GovernorVotes {
    constructor(IVotes shares) GovernorVotes(shares) {}
    function votingDelay() public pure override returns (uint256) { return 0; }
    function votingPeriod() public pure override returns (uint256) { return 100; }
    function quorum(uint256) public pure override returns (uint256) { return 1; }
}

/// Reads many balances in one call. The token 0 is the coin.
contract Balances {
    function read(IERC20[] calldata tokens, address[] calldata owners) external view returns (uint256[] memory all) {
        all = new uint256[](tokens.length * owners.length);
        for (uint256 i = 0; i < all.length; i++) {
            (IERC20 token, address owner) = (tokens[i / owners.length], owners[i % owners.length]);
            all[i] = address(token) == address(0) ? owner.balance : token.balanceOf(owner);
        }
    }
}
