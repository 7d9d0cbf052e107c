"""`recover` restores the user's settings after an uncommitted template was copied over them."""

import pytest

from tests.changes.recorded import Recorded

MINE = "DATABASE_HOST=db.example.invalid\nDATABASE_PASSWORD=hunter2\n"
TEMPLATE = "DATABASE_HOST=\nDATABASE_PASSWORD=\n"


def overwritten(box, template):
    repo = Recorded(box, {"app/.env.example": TEMPLATE, ".gitignore": ".env\n.env.staging\n"})
    repo.write("you", "app/.env", MINE)
    repo.write("ana", f"app/{template}", TEMPLATE + "PORT=80\n")
    repo.run(("ana", "ben"), f"cp app/{template} app/.env")
    return repo


@pytest.mark.parametrize("template", [".env.example", "env.new"])
@pytest.mark.parametrize("afterwards", ["", "LATER=1\n"])
def test_the_users_values_come_back_and_the_new_key_stays(box, template, afterwards):
    repo = overwritten(box, template)
    repo.edit("ana", f"app/{template}", "PORT=80\n", "PORT=80\n" + afterwards)
    repo.synapse("recover", "app/.env")
    assert repo.read("app/.env") == MINE + "PORT=80\n"


def test_another_ignored_settings_file_is_not_treated_as_a_template(box):
    repo = overwritten(box, ".env.staging")
    assert box.synapse("recover", "app/.env").code == 4
    assert repo.read("app/.env") == TEMPLATE + "PORT=80\n"


def test_a_later_value_stays_although_the_file_has_a_copy(box):
    repo = overwritten(box, ".env.example")
    repo.edit("you", "app/.env", "PASSWORD=", "PASSWORD=rotated")
    repo.run("you", "cp app/.env app/env.saved")
    box.synapse("recover", "app/.env")
    assert "PASSWORD=rotated" in repo.read("app/.env")


def test_the_users_own_copy_of_an_edited_template_can_be_reversed(box):
    repo = Recorded(box, {".env.example": TEMPLATE, ".gitignore": ".env\n"})
    repo.write("you", ".env", MINE)
    repo.write("ana", ".env.example", TEMPLATE + "PORT=80\n")
    repo.run("you", "cp .env.example .env")
    repo.synapse("recover", ".env")
    assert repo.read(".env") == MINE + "PORT=80\n"
