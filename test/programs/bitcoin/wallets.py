"""BDK and Electrum as watch-only wallets, and the script interpreter of Bitcoin Core. All offline, on regtest.

Each line of standard input is an order in JSON, and gets one line of JSON as its answer.
"""
import json
import sys
import tempfile
import traceback

import bdkpython as bdk
import pbk
from electrum import constants, keystore, util
from electrum.simple_config import SimpleConfig
from electrum.transaction import PartialTxOutput, Transaction, tx_from_any
from electrum.wallet import Wallet
from electrum.wallet_db import WalletDB
from pbk.script import PrecomputedTransactionData


def funding(scripts):
    """A transaction with a witness that pays 1 BTC to each script."""
    outputs = b"".join((10**8).to_bytes(8, "little") + bytes([len(script)]) + script for script in scripts)
    start = bytes.fromhex("02000000" "0001" "01" + "11" * 32 + "00000000" "00" "fdffffff")
    return start + bytes([len(scripts)]) + outputs + bytes.fromhex("010151" "00000000")


class Bdk:
    def __init__(self, order):
        network = bdk.Network.REGTEST
        receive, change = (bdk.Descriptor(text, bdk.NetworkKind.TEST) for text in order["descriptors"])
        self.wallet = bdk.Wallet(receive, change, network, bdk.Persister.new_in_memory())
        addresses = [self.wallet.reveal_next_address(bdk.KeychainKind.EXTERNAL).address for _ in range(2)]
        self.funding = funding([address.script_pubkey().to_bytes() for address in addresses])
        self.wallet.apply_unconfirmed_txs([bdk.UnconfirmedTx(tx=bdk.Transaction(self.funding), last_seen=1)])
        self.descriptor = str(receive)

    def pay(self, order):
        script = bdk.Address(order["to"], bdk.Network.REGTEST).script_pubkey()
        builder = bdk.TxBuilder().add_recipient(script, bdk.Amount.from_sat(order["amount"]))
        builder = builder.fee_absolute(bdk.Amount.from_sat(order["fee"]))
        if "data" in order:
            builder = builder.add_data(order["data"].encode())
        if "xpubs" in order:
            builder = builder.add_global_xpubs()
        if "short" in order:
            builder = builder.only_witness_utxo()
        if "sequence" in order:
            builder = builder.set_exact_sequence(order["sequence"])
        return builder.finish(self.wallet).serialize()

    def finalise(self, text):
        psbt = bdk.Psbt(text)
        assert self.wallet.finalize_psbt(psbt), "BDK cannot finalise the PSBT"
        return psbt.extract_tx().serialize()


class Electrum:
    def __init__(self, order):
        stores = [keystore.from_master_key(key).dump() for key in order["keys"]]
        db = WalletDB("", manual_upgrades=False)
        db.put("wallet_type", "standard" if len(stores) == 1 else f"2of{len(stores)}")
        for index, store in enumerate(stores):
            db.put("keystore" if len(stores) == 1 else f"x{index + 1}/", store)
        self.wallet = Wallet(db, None, config=CONFIG)
        self.wallet.synchronize()
        addresses = self.wallet.get_receiving_addresses()[:2]
        self.funding = funding([PartialTxOutput.from_address_and_value(each, 1).scriptpubkey for each in addresses])
        self.wallet.adb.receive_tx_callback(Transaction(self.funding).txid(), Transaction(self.funding), 0)
        self.descriptor = None

    def pay(self, order):
        outputs = [PartialTxOutput.from_address_and_value(order["to"], order["amount"])]
        if "data" in order:
            data = order["data"].encode()
            outputs.append(PartialTxOutput(scriptpubkey=bytes([0x6A, len(data)]) + data, value=0))
        coins = self.wallet.get_spendable_coins(None)
        transaction = self.wallet.make_unsigned_transaction(coins=coins, outputs=outputs, fee=order["fee"], rbf=True)
        if "xpubs" in order:
            transaction.add_info_from_wallet(self.wallet, include_xpubs=True)
        return transaction.serialize()

    def finalise(self, text):
        transaction = tx_from_any(text)
        transaction.add_info_from_wallet(self.wallet)
        assert transaction.is_complete(), "Electrum cannot finalise the PSBT"
        return bytes.fromhex(transaction.serialize_to_network())


def verdicts(raw, previous):
    """Whether Bitcoin Core accepts the scripts of each input. All inputs spend from the transaction `previous`."""
    coins = Transaction(previous).outputs()
    spent = [coins[each.prevout.out_idx] for each in Transaction(raw).inputs()]
    transaction = pbk.Transaction(raw)
    outputs = [pbk.TransactionOutput(pbk.ScriptPubkey(coin.scriptpubkey), coin.value) for coin in spent]
    known = PrecomputedTransactionData(transaction, outputs)
    flags = pbk.ScriptVerificationFlags.ALL
    return [
        bool(pbk.ScriptPubkey(coin.scriptpubkey).verify(coin.value, transaction, known, index, flags))
        for index, coin in enumerate(spent)
    ]


def answer(order, state):
    if "wallet" in order:
        wallet = state["wallet"] = {"BDK": Bdk, "Electrum": Electrum}[order["wallet"]](order)
        return {"psbt": wallet.pay(order), "descriptor": wallet.descriptor, "previous": wallet.funding.hex()}
    if "psbt" in order:
        return {"transaction": state["wallet"].finalise(order["psbt"]).hex()}
    return {"verdicts": verdicts(bytes.fromhex(order["transaction"]), bytes.fromhex(order["previous"]))}


def serve():
    state = {}
    for line in sys.stdin:
        try:
            print(json.dumps(answer(json.loads(line), state)), flush=True)
        except Exception:
            print(json.dumps({"error": traceback.format_exc()}), flush=True)


constants.set_regtest()
loop, stop, thread = util.create_and_start_event_loop()
try:
    with tempfile.TemporaryDirectory() as folder:
        CONFIG = SimpleConfig({"electrum_path": folder})
        serve()
finally:
    loop.call_soon_threadsafe(stop.set_result, 1)
    thread.join()
