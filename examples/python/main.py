"""Prints a secret from Vault. Uses the token from the init container, and renews it."""

import json
import logging
import os
import time
from pathlib import Path
from threading import Thread

import hvac
from hvac.exceptions import Forbidden, InvalidRequest


def main() -> None:
    vault = connect(Path(os.environ.get("CREDENTIALS_PATH", "/var/run/secrets/boostport.com")))
    secret = vault.secrets.kv.v2.read_secret_version("sample", raise_on_deleted_version=True)
    print(secret["data"]["data"]["message"], flush=True)

    Thread(target=renew_token, args=(vault,)).start()
    # Your application does its work here.


def connect(directory: Path) -> hvac.Client:
    token = json.loads((directory / "vault-token").read_text())
    ca = directory / "ca.crt"
    return hvac.Client(token["vaultAddr"], token["clientToken"], verify=str(ca) if ca.exists() else True)


def renew_token(vault: hvac.Client) -> None:
    """Exits when Vault refuses to renew the token."""
    while True:
        try:
            renewed = vault.auth.token.renew_self()
            # Do not use the lease in vault-token: it is out of date after a restart.
            seconds = max(renewed["auth"]["lease_duration"] / 2, 1)
        except (Forbidden, InvalidRequest) as error:
            logging.critical("Vault refuses to renew the token: %s", error)
            os._exit(1)  # sys.exit would only end this thread.
        except Exception as error:
            # Vault may be sealed or unreachable. An uncaught error would end this thread, and the token would expire.
            logging.warning("The token is not renewed yet: %s", error)
            seconds = 5
        time.sleep(seconds)


if __name__ == "__main__":
    main()
