import sys
import time

import requests

session = requests.Session()
while True:
    began = time.time()
    try:
        result = session.post(sys.argv[1], "python", timeout=3).status_code
    except requests.RequestException as error:
        result = type(error).__name__
    print(f"order {began * 1000:.0f} {time.time() * 1000:.0f} {result}", flush=True)
    time.sleep(0.5)
