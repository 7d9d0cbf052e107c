"""An import-linter contract that limits how many of our modules a module imports, directly or indirectly."""

from importlinter import Contract, ContractCheck, fields, output


class ImportLimit(Contract):
    module = fields.StringField()
    max_modules = fields.IntegerField()

    def check(self, graph, verbose):
        packages = self.session_options["root_packages"]
        ours = [name for name in graph.find_upstream_modules(self.module) if name.partition(".")[0] in packages]
        return ContractCheck(kept=len(ours) <= self.max_modules, metadata={"reached": sorted(ours)})

    def render_broken_contract(self, check):
        reached = check.metadata["reached"]
        output.print_error(f"{self.module} reaches {len(reached)} modules, and the limit is {self.max_modules}:")
        for name in reached:
            output.print_error(f"    {name}", bold=False)
