"""The URLs of a class, and the TLS certificate for HTTPS."""

from __future__ import annotations

import ssl
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from pghalab.classroom.models import Classroom, SwarmMachine
from pghalab.classroom.store import certificate_file
from pghalab.lab.host.files import unusable_file, write_atomic
from pghalab.lab.types import LabError
from pghalab.presenter.audience.address import is_loopback, reachable_addresses

CERTIFICATE_DAYS = 730
"""The validity of a generated certificate. Apple's systems refuse one of more than 825 days."""
SELF_SIGNED_NOTE = (
    "Type the whole address. The browser warns that the connection is not private, because the class signs its own "
    "certificate. Click “Advanced” or “Show Details”, then continue."
)
UNENCRYPTED_NOTE = "The connection is not encrypted."


def list_addresses(classroom: Classroom) -> list[str]:
    """Return the URLs under which browsers reach the server, each ending with a slash."""
    if classroom.public_url:
        return [f"{classroom.public_url.rstrip('/')}/"]
    scheme = "https" if classroom.cert else "http"
    hosts = (f"[{address}]" if ":" in address else address for address in reachable_addresses(classroom.listen))
    return [f"{scheme}://{host}:{classroom.port}/" for host in hosts]


def join_address(classroom: Classroom) -> str:
    """Return the URL that participants open."""
    return f"{list_addresses(classroom)[0]}{classroom.join_code}/"


def board_address(classroom: Classroom) -> str:
    """Return the URL of the instructor's board."""
    return f"{list_addresses(classroom)[0]}{classroom.board_code}/"


def machine_address(classroom: Classroom, machine: SwarmMachine, code: str) -> str:
    """Return the URL of a page on another machine of the class."""
    host = f"[{machine.address}]" if ":" in machine.address else machine.address
    return f"http://{host}:{classroom.port}/{code}/"


def describe_connection(classroom: Classroom) -> str:
    """Return the note that is shown with the class's URL; empty if the connection is safe and no browser warns."""
    if is_self_signed(classroom):
        return SELF_SIGNED_NOTE
    if classroom.public_url:
        return "" if classroom.public_url.startswith("https:") else UNENCRYPTED_NOTE
    return "" if classroom.cert or is_loopback(classroom.listen) else UNENCRYPTED_NOTE


def is_self_signed(classroom: Classroom) -> bool:
    """Whether the class uses the certificate that its server generates."""
    return classroom.cert == str(certificate_file())


def require_public_url(url: str) -> str:
    """Return the URL of a reverse proxy if it is valid; raises LabError."""
    if url and not url.startswith(("https://", "http://")):
        raise LabError(f"{url!r} is not a URL.", fix="For example: --public-url https://class.example.com/")
    return url


def generate_certificate(path: Path, listen: str) -> None:
    """Write a new key and a self-signed certificate for a server that listens on this address; raises LabError."""
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
    from cryptography.x509.oid import ExtendedKeyUsageOID

    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "pghalab class")])
    hosts = [x509.IPAddress(ip_address(address)) for address in reachable_addresses(listen)]
    # A participant's clock may be behind.
    start = datetime.now(UTC) - timedelta(days=1)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(start + timedelta(days=CERTIFICATE_DAYS))
        .add_extension(x509.SubjectAlternativeName(hosts), critical=False)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .sign(key, SHA256())
    )
    private_key = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    try:
        write_atomic(path, (certificate.public_bytes(Encoding.PEM), private_key))
    except OSError as error:
        raise unusable_file(path, error) from error


def load_certificate(cert: str, key: str) -> ssl.SSLContext | None:
    """Return the TLS context for the files `cert` and `key`; None without a certificate. Raises LabError."""
    if not cert and not key:
        return None
    if not cert or not key:
        raise LabError("`--cert` and `--key` belong together.", fix="Add the other one.")
    _check_certificate(cert, _read_pem(cert), key, _read_pem(key))
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    try:
        # With a password, this would wait for input.
        context.load_cert_chain(cert, key, password=lambda: "")
    except (OSError, ValueError) as error:
        raise _unusable(f"{cert} and {key} do not fit: {error}") from error
    return context


def _read_pem(path: str) -> bytes:
    """Return the content of a file with a certificate or key; raises LabError."""
    try:
        content = Path(path).read_bytes()
    except FileNotFoundError as error:
        raise _unusable(f"{path} is missing") from error
    except PermissionError as error:
        folder = "~/class"
        raise _unusable(
            f"you may not read {path}",
            f"Copy both files: mkdir -p {folder}; sudo install -o $USER -m 600 CERT KEY {folder}",
        ) from error
    except OSError as error:
        raise _unusable(f"{path} cannot be read: {error.strerror}") from error
    if b"-----BEGIN" not in content:
        raise _unusable(
            f"{path} is not a PEM file", "Convert a .pfx file: openssl pkcs12 -nodes -in FILE -out FILE.pem"
        )
    return content


def _check_certificate(cert: str, chain: bytes, key: str, secret: bytes) -> None:
    """Raise LabError for the usual mistakes, for which OpenSSL reports only an error code."""
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    if b"ENCRYPTED" in secret:
        raise _unusable(f"the key {key} has a passphrase", f"Remove it: openssl pkey -in {key} -out class.key")
    try:
        certificates = x509.load_pem_x509_certificates(chain)
        public = load_pem_private_key(secret, None).public_key()
    except (TypeError, ValueError):
        return
    public_keys = [certificate.public_key() for certificate in certificates]
    if public not in public_keys:
        return
    if public_keys[0] != public:
        raise _unusable(f"the server's own certificate must come first in {cert}", "Move it to the top of the file.")
    expiry = certificates[0].not_valid_after_utc
    if expiry < datetime.now(UTC):
        raise _unusable(f"{cert} has expired on {expiry:%Y-%m-%d}", "Renew it.")


def _unusable(reason: str, fix: str = "") -> LabError:
    return LabError(f"Cannot use the certificate: {reason}.", fix=fix)


def read_certificate_url(cert: str, port: int) -> str:
    """Return the class's URL with the DNS name from its certificate; empty without such a name.

    Browsers would reject the certificate for a URL with the IP address.
    """
    from cryptography import x509

    if not cert:
        return ""
    certificate = x509.load_pem_x509_certificates(Path(cert).read_bytes())[0]
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return ""
    # A certificate for `*.example.com` does not tell which name this machine has.
    name = next((name for name in names.get_values_for_type(x509.DNSName) if "*" not in name), "")
    return f"https://{name}:{port}/" if name else ""
