"""Changes the dates and names of a cluster's certificates, so that a test need not wait for years."""

import datetime
import pathlib
import socket
import ssl
import subprocess

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

DAY = 86400
BACKDATING = 3600


def load(path):
    """Returns the first certificate in the file."""
    return x509.load_pem_x509_certificate(pathlib.Path(path).read_bytes())


def seconds_left(path):
    printed = subprocess.check_output(["openssl", "x509", "-noout", "-enddate", "-in", path], text=True)
    end = ssl.cert_time_to_seconds(printed.partition("=")[2].strip())
    return end - datetime.datetime.now().timestamp()


def reissue(path, issuer, left, life, names=None):
    """Signs the certificate again with the files `issuer`.pem and .key. It then lasts for `life` seconds, of which
    `left` remain. `names` replaces its alternative names. The rest of its chain stays."""
    old, marker = load(path), "-----END CERTIFICATE-----\n"
    end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=left)
    builder = x509.CertificateBuilder(load(f"{issuer}.pem").subject, old.subject, old.public_key(),
                                      x509.random_serial_number())
    builder = builder.not_valid_before(end - datetime.timedelta(seconds=life + BACKDATING)).not_valid_after(end)
    for extension in old.extensions:
        replaces = names is not None and isinstance(extension.value, x509.SubjectAlternativeName)
        builder = builder.add_extension(x509.SubjectAlternativeName(names) if replaces else extension.value,
                                        extension.critical)
    key = serialization.load_pem_private_key(pathlib.Path(f"{issuer}.key").read_bytes(), None)
    text = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
    path.write_text(text + path.read_text().partition(marker)[2])


def age_api(credentials, left, life):
    reissue(credentials / "api.pem", credentials / "api-issuer", left, life)


def create_self_signed(stem, name, *extensions, days=3650):
    create(stem, name, extensions, days)


def create(stem, name, extensions, days, issuer=None):
    stem.parent.mkdir(parents=True, exist_ok=True)
    signer = ["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key"] if issuer else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-config", "/dev/null", "-subj", f"/CN={name}", "-days", str(days), "-keyout", f"{stem}.key",
                    "-out", f"{stem}.pem", *signer, *(word for each in extensions for word in ("-addext", each))],
                   capture_output=True, check=True)


def create_hierarchy(folder):
    """Writes NAME.pem and NAME.key for a `root` with the intermediate CAs `issuing` and `sibling`. They sign `member`
    and `stranger`, which are chains for a server at 127.0.0.1 or a client."""
    authority = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")
    create(folder / "root", "root", authority, 90)
    for issuer, name in ("issuing", "member"), ("sibling", "stranger"):
        create(folder / issuer, issuer, authority, 90, folder / "root")
        create(folder / name, name, ["subjectAltName=IP:127.0.0.1"], 90, folder / issuer)
        with open(folder / f"{name}.pem", "a", encoding="ascii") as chain:
            chain.write((folder / f"{issuer}.pem").read_text())


def create_released_authorities(admin):
    """Call it before `init`, which then uses CAs like those of release 0.3.0."""
    for name in ("node", "api"):
        create_self_signed(admin / f"ca/{name}-ca", f"Holdfast {name} CA", "subjectKeyIdentifier=hash",
                           "basicConstraints=critical,CA:TRUE,pathlen:0", "keyUsage=critical,keyCertSign,cRLSign")


def served_serial(host, port, ca):
    """Makes a new connection, and raises ssl.SSLCertVerificationError unless its certificate is valid."""
    with socket.create_connection((host, port), timeout=5) as plain:
        with ssl.create_default_context(cafile=ca).wrap_socket(plain, server_hostname=host) as link:
            return link.getpeercert()["serialNumber"]
