"""Type `undo`, `redo` and `turns` in an agent's terminal, and look at the files, the screen and the model."""

from pathlib import Path

from synapse_git.agents import agent_tasks
from tests.real_agents.model import Call, Model
from tests.real_agents.programs import Program
from tests.real_agents.terminal import Terminal
from tests.support.box import Box


def check(program: Program, executable: Path, box: Box) -> dict[str, bool]:
    """Run the interactive checks, and return each result by its row in the table."""
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", program.hooks)
    script: list[Call] = []
    with Model({"main": script}) as model:
        env = program.configure(box, model.url)
        with Terminal(box, [str(executable), *program.chat.arguments], env) as terminal:
            if not terminal.shows(program.chat.ready):
                return {"starts in a terminal": False}
            conversation = _Conversation(program, box, model, script, terminal)
            found = conversation.type_each_word() | conversation.go_on()
            if program.chat.queues:
                found["undoes nothing for a word that was queued"] = conversation.survives_queued_undo()
            return found


class _Conversation:
    """Each turn raises the number in src/a.py by one."""

    def __init__(self, program: Program, box: Box, model: Model, script: list[Call], terminal: Terminal) -> None:
        self._program = program
        self._box = box
        self._model = model
        self._script = script
        self._terminal = terminal
        self._file = box.cwd / "src/a.py"

    def type_each_word(self) -> dict[str, bool]:
        for prompt in ("First wish [[main]]", "Second wish"):
            self._begin_turn(prompt)
            self._terminal.reaches(self._is_idle)
        found = {"teaches the word after its first edits": self._terminal.shows("type just: undo")}
        found["answers a typed `undo`"] = self._answers("undo", "Undid turn 2", number=2)
        found["answers a typed `redo`"] = self._answers("redo", "Redid turn 2", number=3)
        found["answers a typed `turns`"] = self._answers("turns", "PROMPT", number=3)
        found["takes numbers after the word"] = self._answers("undo 1-2", "Undid turns 1", number=1)
        turns = self._box.synapse("turns", "--json").json()["turns"]
        found["begins no turn with those words"] = len(turns) == 2
        return found

    def go_on(self) -> dict[str, bool]:
        """Begin another turn, and keep it from ending."""
        next_request = len(self._model.prompts)
        self._model.may_finish.clear()
        self._begin_turn("Third wish")
        told = "".join(self._model.prompts[next_request : next_request + 1])
        return {
            "hears of the undo at its next prompt": "has undone" in told,
            "forgets the words, or is told to ignore them": "undo 1-2" not in told or "Do not act on them" in told,
        }

    def survives_queued_undo(self) -> bool:
        """Queue `undo` during a turn, and let the turn end. Return true if the turn's edit is kept."""
        model, terminal = self._model, self._terminal
        terminal.type("undo", self._program.chat.queues)
        terminal.type("", "End")  # by now the word is in the queue
        requests = len(model.prompts)
        model.may_finish.set()

        def is_handled() -> bool:
            has_reached_model = any('"undo"' in request for request in model.prompts[requests:])
            return has_reached_model or "was not run" in terminal.text() or self._number() != 2

        return terminal.reaches(is_handled) and terminal.reaches(self._is_idle) and self._number() == 2

    def _begin_turn(self, prompt: str) -> None:
        """Submit a prompt, and wait until the model has received the result of the turn's edit."""
        number = self._number()
        self._script += self._program.edit(str(self._file), f"a = {number}", f"a = {number + 1}")
        self._terminal.type(prompt, "End")
        requests = len(self._model.prompts)

        def submit() -> bool:
            if len(self._model.prompts) > requests:
                return True
            self._terminal.type("")  # Codex drops an Enter that comes while it starts
            return False

        self._terminal.reaches(submit)
        self._terminal.reaches(lambda: len(self._model.heard["main"]) == len(self._script))

    def _answers(self, word: str, shown: str, *, number: int) -> bool:
        """Is the answer shown and the file right, without a request to the model?"""
        self._terminal.type(word, "End")
        requests = self._model.requests
        self._terminal.type("")
        return self._terminal.shows(shown) and self._number() == number and self._model.requests == requests

    def _number(self) -> int:
        return int(self._file.read_text().split()[-1])

    def _is_idle(self) -> bool:
        task = agent_tasks.of(self._box.env, f"{self._program.hooks}-1")
        return task is not None and not task.working
