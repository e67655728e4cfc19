"""Users of Gitea, MediaWiki and WordPress. `curl` and `git` make all their requests."""

import itertools
import json
import random
import struct
import subprocess
import threading
import time
import xmlrpc.client
import zlib
from dataclasses import dataclass

from deployment import NAME
from pyharness.clients import in_background
from pyharness.steps import Failed, require

SITE = f"https://{NAME}"
PASSWORD = "a-long-test-password"
PICTURES_AT_ONCE = 50


@dataclass(frozen=True)
class Write:
    name: str
    # The stores that hold it.
    stores: tuple
    began: float
    acknowledged: float


def picture(name):
    """Returns a PNG file that depends only on the name."""

    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    pixels = random.Random(name)
    rows = b"".join(b"\0" + pixels.randbytes(100) for _ in range(100))
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIBBBBB", 100, 100, 8, 0, 0, 0, 0)) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


class Users:
    """One user for each of `ACTS`, which maps a method to the stores that it writes to. Each acts about once a second."""

    ACTS = {}

    def __init__(self, deployment):
        self.deployment, self.dir = deployment, deployment.dir / "users"
        self.dir.mkdir()
        # Longer than a gateway holds a request.
        self.patience = 70
        # Seconds between two acts of a user.
        self.pause = 1
        self.writes, self.errors, self.longest_wait = [], [], 0
        # The uploads that the application has listed, and could not serve.
        self.without_file = set()
        self.are_acting = threading.Event()
        self.locks = [threading.Lock() for _ in self.ACTS]
        self.prepare()
        for act, lock in zip(self.ACTS, self.locks):
            in_background(lambda act=act, lock=lock: self.keep_acting(act, lock))

    def keep_acting(self, act, lock):
        for number in itertools.count():
            self.are_acting.wait()
            with lock:
                name, began = f"{act.capitalize()}{number}", time.time()
                try:
                    getattr(self, act)(name)
                    self.writes.append(Write(name, self.ACTS[act], began, time.time()))
                    self.longest_wait = max(self.longest_wait, time.time() - began)
                except (Failed, KeyError, ValueError) as error:
                    self.errors.append(f"{time.strftime('%T')} {name}: {error!s:.300}")
            time.sleep(self.pause)

    def rest(self):
        self.are_acting.clear()
        for lock in self.locks:
            with lock:
                pass

    def run(self, *command, data=None):
        authority = str(self.deployment.dir / "web-ca.crt")
        environment = {"PATH": "/usr/bin", "HOME": self.dir, "CURL_CA_BUNDLE": authority, "GIT_SSL_CAINFO": authority}
        done = subprocess.run(["timeout", str(self.patience), *command], input=data, capture_output=True, cwd=self.dir, env=environment)
        require(done.returncode == 0, f"{command[0]} ended with {done.returncode}: {done.stderr.decode()}{done.stdout[:200]}")
        return done.stdout

    def curl(self, path, *options, jar=None, data=None):
        cookies = ["-b", jar, "-c", jar] if jar else []
        return self.run("curl", "-sS", "--fail-with-body", *cookies, *options, SITE + path, data=data)

    def intact_pictures(self, paths):
        """Takes the path of each picture by its name, and returns the names of those that the site serves unchanged."""
        for name in paths:
            (self.dir / name).unlink(missing_ok=True)
        downloads = [f'url = "{SITE}{path}"\noutput = {name}\n' for name, path in paths.items()]
        # A long run has more pictures than one command can fetch within a user's patience.
        for first in range(0, len(downloads), PICTURES_AT_ONCE):
            self.run("sh", "-c", "curl -sS -K - || true", data="".join(downloads[first : first + PICTURES_AT_ONCE]).encode())
        intact = {name for name in paths if (self.dir / name).exists() and (self.dir / name).read_bytes() == picture(name)}
        self.without_file = set(paths) - intact
        return intact

    def missing(self):
        """Returns the acknowledged writes that the site does not have."""
        stored = self.stored()
        return [it for it in self.writes if it.stores and it.name not in stored]


class GiteaUsers(Users):
    ACTS = {"push": ("files",), "upload": ("db", "files"), "edit": ("db",), "login": ()}

    def prepare(self):
        def administer(words):
            return self.deployment.on("east", f"runuser -l git -c 'gitea -w ~ admin user {words} --username ann'")

        administer(f"create --email ann@example.com --password {PASSWORD} --must-change-password=false")
        self.token = administer("generate-access-token --scopes all --raw").strip()
        self.api("user/repos", "--json", '{"name":"work","auto_init":true}')
        self.api("repos/ann/work/issues", "--json", '{"title":"Everything"}')
        self.remote = f"https://ann:{self.token}@{NAME}/ann/work.git"
        self.run("git", "clone", self.remote)
        self.log_in("session")

    def api(self, path, *options, data=None):
        return json.loads(self.curl(f"/api/v1/{path}", "-H", f"Authorization: token {self.token}", *options, data=data))

    def push(self, name):
        (self.dir / "work" / name).write_text(name)
        git = ["git", "-C", "work", "-c", "user.name=ann", "-c", "user.email=ann@example.com"]
        for words in ["add", name], ["commit", "-m", name], ["push", "origin", f"HEAD:refs/heads/{name}"]:
            self.run(*git, *words)

    def upload(self, name):
        self.api("repos/ann/work/issues/1/assets", "-F", f"attachment=@-;filename={name}.png", data=picture(name))

    def edit(self, name):
        self.api("repos/ann/work/issues/1/comments", "--json", json.dumps({"body": name}))

    def log_in(self, jar):
        (self.dir / jar).unlink(missing_ok=True)
        self.curl("/user/login", jar=jar)
        token = next(line.split()[6] for line in (self.dir / jar).read_text().splitlines() if "\t_csrf\t" in line)
        self.curl("/user/login", "-d", f"user_name=ann&password={PASSWORD}&_csrf={token}", jar=jar)

    def login(self, _):
        self.log_in("visit")
        for jar in "visit", "session":
            require(self.curl("/user/settings", "-o", "/dev/null", "-w", "%{http_code}", jar=jar) == b"200", f"the {jar} is not logged in")

    def stored(self):
        self.run("rm", "-rf", "mirror")
        self.run("git", "clone", "--mirror", self.remote, "mirror")
        branches = self.run("git", "-C", "mirror", "branch", "--format=%(refname:short)").decode().split()
        uploads = {it["name"].removesuffix(".png"): f"/attachments/{it['uuid']}" for it in self.api("repos/ann/work/issues/1/assets")}
        return {*branches, *self.intact_pictures(uploads), *(it["body"] for it in self.api("repos/ann/work/issues/1/comments"))}


class WikiUsers(Users):
    ACTS = {"upload": ("db", "files"), "edit": ("db",), "login": ()}

    def prepare(self):
        for jar in "uploads", "edits":
            self.log_in(jar)

    def api(self, jar, *options, data=None, **fields):
        fields = [word for key, value in {"format": "json", **fields}.items() for word in ("--form-string", f"{key}={value}")]
        answer = json.loads(self.curl("/api.php", *fields, *options, jar=jar, data=data))
        require("error" not in answer, answer)
        return answer[fields[3].removeprefix("action=")]

    def token(self, jar, kind="csrf"):
        return self.api(jar, action="query", meta="tokens", type=kind)["tokens"][f"{kind}token"]

    def log_in(self, jar):
        (self.dir / jar).unlink(missing_ok=True)
        answer = self.api(jar, action="clientlogin", username="Ann", password=PASSWORD, loginreturnurl=SITE, logintoken=self.token(jar, "login"))
        require(answer["status"] == "PASS", answer)

    def login(self, _):
        self.log_in("visit")

    def upload(self, name):
        fields = {"filename": f"{name}.png", "ignorewarnings": 1, "token": self.token("uploads")}
        answer = self.api("uploads", "-F", "file=@-;filename=picture.png", data=picture(name), action="upload", **fields)
        require(answer["result"] == "Success", answer)

    def edit(self, name):
        answer = self.api("edits", action="edit", title=name, text=name, token=self.token("edits"), **{"assert": "user"})
        require(answer["result"] == "Success", answer)

    def stored(self):
        pages = self.api("edits", action="query", list="allpages", aplimit=5000)["allpages"]
        images = self.api("edits", action="query", list="allimages", ailimit=5000)["allimages"]
        return {*(it["title"] for it in pages), *self.intact_pictures({it["name"].removesuffix(".png"): it["url"].removeprefix(SITE) for it in images})}


class WordPressUsers(Users):
    ACTS = {"upload": ("files",), "comment": ("files",)}

    def prepare(self):
        self.call("wp.getProfile")

    def call(self, method, *arguments):
        request = xmlrpc.client.dumps((1, "ann", PASSWORD, *arguments), method).encode()
        answer = self.curl("/xmlrpc.php", "-H", "Content-Type: text/xml", "--data-binary", "@-", data=request)
        try:
            return xmlrpc.client.loads(answer)[0][0]
        except xmlrpc.client.Fault as fault:
            raise Failed(f"{method}: {fault}") from None

    def upload(self, name):
        self.call("wp.uploadFile", {"name": f"{name}.png", "type": "image/png", "bits": picture(name)})

    def comment(self, name):
        self.call("wp.newComment", 1, {"content": name})

    def stored(self):
        uploads = {it["title"].removesuffix(".png"): it["link"].removeprefix(SITE) for it in self.call("wp.getMediaLibrary", {"number": 100_000})}
        return {*self.intact_pictures(uploads), *(it["content"] for it in self.call("wp.getComments", {"number": 100_000}))}
