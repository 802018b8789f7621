FROM python:3.15-slim
WORKDIR /program
COPY . .
RUN pip install --no-cache-dir --requirement requirements.txt
