"""Tests which texts count as secrets. The tokens are generated, so that no scanner finds one in this file."""

import base64
import random
import string
import time
import uuid

import pytest

from synapse_git.base import secret_text
from tests.bench import secret_alarms

ALPHANUMERIC = string.ascii_letters + string.digits


def drawn(length, alphabet=ALPHANUMERIC, seed=1):
    return "".join(random.Random(seed).choices(alphabet, k=length))


HEX = drawn(40, "0123456789abcdef")
BASE64 = base64.b64encode(random.Random(1).randbytes(48)).decode()
PRIVATE = "PRIVATE KEY-----"


@pytest.mark.parametrize(
    ("text", "secret"),
    [
        ("Test it with {}, then stop.", "ghp_" + drawn(36)),
        ("OPENAI={}", "sk-proj-" + drawn(48)),
        ("id = {}", "AKIA" + drawn(16, string.ascii_uppercase)),
        ("jwt {}", f"eyJ{drawn(20)}.eyJ{drawn(40)}.{drawn(43)}"),
        ("client = Shop('{}')", "shopkey_" + drawn(25)),
        ('API_KEY = "{}"', HEX),
        ("Authorization: Bearer {}", HEX),
        ('"apiKey": "{}",', str(uuid.UUID(HEX[:32]))),
        ("AWS_SECRET_ACCESS_KEY={}", f"{drawn(13)}/{drawn(12, seed=2)}/{drawn(13, seed=3)}"),
        ("postgres://shop:{}@db/shop", "glacier"),
        ("redis://:{}@cache:6379", "p@ss-Word"),
        ("https://api.shop.test/v1?access_token={}", HEX),
        ("https://hooks.chat.{}", "test/services/T01/B02/" + drawn(24)),
        ("DB_PASSWORD={}\r", "hunter22"),
        ("  password: {}", "Gl4cier-Owl"),
        ("password: str = '{}'", "Glacier!Owl"),
        ("'password' => '{}',", "Tr0ub4dor&3"),
        ("The password is {}.", "Gl4cier-Owl"),
        ("The password for the db is {}", "Gl4cier-Owl"),
        ("https://{}@git.shop.test/shop.git", HEX),
        ("mysql --password {} shop", "hunter22"),
        ("key:\n{}\nthanks", f"-----BEGIN OPENSSH {PRIVATE}\n{BASE64}\nabc=\n-----END OPENSSH {PRIVATE}"),
        ("cut off: {}", f"-----BEGIN {PRIVATE}\n{BASE64}"),
        ('"key": "{}"', f"-----BEGIN {PRIVATE}\\n{BASE64}\\nab=\\n-----END {PRIVATE}"),
        ('os.getenv("API_KEY", "{}")', HEX),
        ('process.env.API_KEY || "{}"', HEX),
        ('apiKeyProd = "{}"', HEX),
        ("define('DB_PASSWORD', '{}');", "Gl4cier.owl"),
        ('PASSWORD = "{}"', "$ummer2024!x"),
        ('SECRET_KEY = "{}"', "k3$(x9@v!m2#q8z&w5^r7*t1)y4_u6+i0=o-p3a9s8d7f6g5h4"),
        ("https://rpc.chain.{}", "test/v2/" + drawn(32)),
    ],
)
def test_a_secret_is_found_and_masked(text, secret):
    assert secret_text.find(text.format(secret)) == [secret]
    masked = secret_text.masked(text.format(secret))
    assert masked == text.format("***") == secret_text.masked(masked)


@pytest.mark.parametrize(
    "text",
    [
        f"Revert {HEX}, and do not push",
        f'hash = "sha256:{HEX}{HEX[:24]}"',
        f'"integrity": "sha512-{BASE64}"',
        f"example.com/mod v1.2.3 h1:{BASE64}",
        f"ssh-ed25519 {BASE64} ana@laptop",
        f"-----BEGIN CERTIFICATE-----\n{BASE64}\n{BASE64}\n-----END CERTIFICATE-----",
        f'<img src="data:image/png;base64,{BASE64}">',
        f"See https://docs.shop.test/d/{drawn(44)}/edit",
        f"id = {uuid.UUID(HEX[:32])}",
        'API_KEY = "fill me in"',
        'api_key = "put-the-shop-key-here"; apiKey: defaultShopAccessKey; API_KEY = "NAME_OF_THE_VARIABLE"',
        "API_KEY=your-key-123",
        "TOKEN=${GITHUB_TOKEN_2}",
        "token: ghp_" + "x" * 35 + "1",
        "postgres://user:password@db, postgres://postgres:postgres@db, https://u:${PW}@host",
        "password = os.environ.get('DB2_PASSWORD')",
        "token = oauth2_token",
        "secret = config.s3.secret",
        "private_key = '/etc/ssl/server2.key'",
        "max_tokens = 100000",
        "passenger = 'ana2024'; secretary = 'ben2024'",
        "First pass: refactoring. Then { token: accessToken }, if password == something",
        'token_type = "oauth2"; secret_name = "prod-db-v2"; tokenizer = "cl100k_base"',
        "The password is base64 encoded",
        f"Reject files that begin with -----BEGIN RSA {PRIVATE}, and do not push",
        "cache.get(key='user2024')",
        "Make the tests pass python3, and add auth: oauth2",
        "parseHTTP2HeaderBlockFragmentsV2 = test_utf8_to_utf16_on_x86_64",
        "src/v2/API/a1/B2/c3/D4/e5/F6/g7.py",
        "git@github.com:shop/shop.git and http://localhost:8080/a@b",
    ],
)
def test_ordinary_text_is_kept(text):
    assert secret_text.masked(text) == text


@pytest.mark.parametrize(
    ("text", "password"),
    [
        ("Send with SMTP_PASSWORD={}, and do not push", "qvhzkwmtrbxlnjfd"),
        ("SMTP_PASS={} is the login", "qwzr tkpl mnvb xsad"),
        ('{{"password": "{}"}}', "ana's old cat"),
        ("DB_PASSWORD_PROD={}", "old.grey.cat"),
        ("The mail password: {}", "12983476"),
    ],
)
def test_any_value_under_a_passwords_name_is_masked(text, password):
    assert secret_text.find_assigned(text.format(password)) == [password]
    assert secret_text.masked(text.format(password)) == text.format("***")


def test_nearly_all_random_tokens_are_found_without_a_name():
    tokens = [drawn(32, seed=seed) for seed in range(1000)]
    assert sum(secret_text.find(f"use {token} here") == [token] for token in tokens) >= 950


@pytest.mark.parametrize("alphabet", secret_alarms.ALPHABETS.values(), ids=secret_alarms.ALPHABETS)
@pytest.mark.parametrize("length", [16, 32])
def test_an_api_key_is_found_in_any_alphabet(alphabet, length):
    assert secret_alarms.missed_keys(alphabet, length, 1000) < 10


@pytest.mark.parametrize(
    ("text", "is_live"),
    [
        ("ghp_" + drawn(36), True),
        ("sk_live_" + drawn(24), True),
        ("sk-" + HEX, True),
        ("hf_" + drawn(34, string.ascii_letters), True),
        ("AKIA" + drawn(16, string.ascii_uppercase), True),
        (f"-----BEGIN {PRIVATE}\n{BASE64}", True),
        (f'"-----BEGIN {PRIVATE}\\n" +\n    "{BASE64}\\n"', True),
        (f'is_key("-----BEGIN {PRIVATE}", contentOfTheUploadedFile)', False),
        ("sk_test_" + drawn(24), False),
        ("sk-mock-" + drawn(24), False),
        ("sk-fading-circle-spinner-12", False),
        ("ghp_1234567890" + drawn(26), False),
        (f"eyJ{drawn(20)}.eyJ{drawn(40)}.{drawn(43)}", False),
        (f'API_KEY = "{HEX}"', False),
    ],
)
def test_only_private_keys_and_live_tokens_are_real_by_form(text, is_live):
    assert bool(secret_text.find_live(text)) == is_live


@pytest.mark.parametrize(
    "unit", ["a", "aB1", "eyJ", "key=", "://a:", "https://", "sk-", "-----BEGIN ", "token ", "A_", "token='"]
)
def test_the_time_is_linear_in_the_text(unit):
    def cost(count):
        began = time.process_time()
        secret_text.masked(unit * count)
        return time.process_time() - began

    assert cost(10_000) < 30 * max(cost(1_000), 0.005)
