"""Docker contexts as the docker command stores them."""

import hashlib
import json


def write_context(config, name, url, *, skip_tls_verify=False):
    """Store a context in a folder for DOCKER_CONFIG, and return the missing folder of its certificates."""
    identifier = hashlib.sha256(name.encode()).hexdigest()
    folder = config / "contexts" / "meta" / identifier
    folder.mkdir(parents=True)
    endpoint = {"Host": url, "SkipTLSVerify": skip_tls_verify}
    text = json.dumps({"Name": name, "Metadata": {}, "Endpoints": {"docker": endpoint}})
    (folder / "meta.json").write_text(text)
    return config / "contexts" / "tls" / identifier / "docker"
