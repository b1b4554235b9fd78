/** Importing this module makes a child process take the shortcuts that its test file has imported. */
if (process.env.ECDSA_MPC_TEST_OPEN_TRANSFERS !== undefined) await import('../shortcuts.js');
if (process.env.ECDSA_MPC_TEST_SHORT_PROOFS !== undefined) await import('../backups/short-proofs.js');

export {};
