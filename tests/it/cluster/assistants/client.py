"""Calls every tool that `biplane mcp` lists, reads every resource, and prints the results as JSON.

Arguments: the connect mode, values for required arguments as JSON, the program, the client's directory.
"""

import asyncio
import json
import sys

from mcp import Client, StdioServerParameters


async def main(mode, values, program, directory):
    values = json.loads(values)
    server = StdioServerParameters(command=program, args=["mcp"], env={"BIPLANE_DIR": directory})
    async with Client(server, mode=mode, read_timeout_seconds=60) as client:
        results = {}
        for tool in (await client.list_tools()).tools:
            arguments = {name: values[name] for name in tool.input_schema["required"]}
            result = await client.call_tool(tool.name, arguments)
            results[tool.name] = {"error": result.is_error, "text": result.content[0].text, "json": result.structured_content}
        resources = [
            (await client.read_resource(resource.uri)).contents[0].text
            for resource in (await client.list_resources()).resources
        ]
        json.dump({"version": client.protocol_version, "results": results, "resources": resources}, sys.stdout)


asyncio.run(main(*sys.argv[1:]))
