package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() {
	client := http.Client{Timeout: 3 * time.Second}
	for ; ; time.Sleep(500 * time.Millisecond) {
		began, status := time.Now(), 0
		if response, err := client.Post(os.Args[1], "text/plain", strings.NewReader("go")); err == nil {
			io.Copy(io.Discard, response.Body)
			response.Body.Close()
			status = response.StatusCode
		}
		fmt.Println("order", began.UnixMilli(), time.Now().UnixMilli(), status)
	}
}
